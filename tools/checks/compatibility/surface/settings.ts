import type { ConfigSetting } from "../../../../src/host/config/schema.ts";
import type { SurfaceList } from "./frozen-list.ts";
import type { Product } from "./product.ts";

type Given = ReturnType<Product["readFlags"]>;
type Value = string | number | boolean;

/**
 * Lists every way to specify each setting: TOML line, environment variable and flag. Flags are
 * listed with boundary values. An entry ending in `, default` checks the default value.
 */
export function collectSettings(product: Product): string[] {
  const own = product.SETTINGS.flatMap((setting) => {
    const { name, path, flag, variable } = setting;
    const values = examplesOf(setting);
    const first = values[0]!;
    return [
      `${name}${byDefault}`,
      `${path} = ${JSON.stringify(first)}`,
      `${variable}=${first}`,
      ...values.map((value) => `${flag} ${value}`),
    ];
  });
  return [...own, ...collectUpstreamKeys(product)];
}

/** Lists the keys and variables of the Rust d-engine, which a node also accepts. */
function collectUpstreamKeys(product: Product): string[] {
  return Object.entries(product.UPSTREAM_KEYS).flatMap(([path, { name, values }]) => {
    const setting = product.SETTINGS.find((one) => one.name === name)!;
    const tried = values === undefined ? examplesOf(setting).slice(0, 1) : Object.keys(values);
    const variable = `RAFT__${path
      .replace(/^raft\./, "")
      .toUpperCase()
      .replaceAll(".", "__")}`;
    return tried.flatMap((value) => [`${path} = ${JSON.stringify(value)}`, `${variable}=${value}`]);
  });
}

/**
 * Parses each entry as `d-engine start` would, and reports its meaning and whether it is valid on
 * its own (some settings require others).
 */
export function readSettings(product: Product, given: readonly string[]): SurfaceList {
  return Object.fromEntries(
    given.map((text) => {
      if (text.endsWith(byDefault))
        return [text, defaultOf(product, text.slice(0, -byDefault.length))];
      const read = readGiven(product, text);
      return [text, [meaningOf(product, read), ...(isEnough(product, read) ? ["by itself"] : [])]];
    }),
  );
}

const byDefault = ", default";

function defaultOf(product: Product, name: string): string {
  const setting = product.SETTINGS.find((one) => one.name === name);
  return setting === undefined ? "not a setting" : shown(setting.usual);
}

function readGiven(product: Product, text: string): Given {
  const [, flag, value = ""] = /^(--\S+) (.*)$/.exec(text) ?? [];
  if (flag !== undefined) {
    const name = product.SETTINGS.find((one) => one.flag === flag)?.name;
    return name === undefined ? [] : product.readFlags({ [name]: value });
  }
  const [, variable, assigned = ""] = /^([A-Z_]+)=(.*)$/.exec(text) ?? [];
  if (variable !== undefined) return product.readEnvironment({ [variable]: assigned });
  return product.readToml(`${text}\n`, "node.toml");
}

/** Returns valid values: both ends of a range and one step inside it, or all choices. */
function examplesOf({ rule, name }: ConfigSetting): readonly Value[] {
  switch (rule.kind) {
    case "choice":
      return rule.choices;
    case "integer":
    case "number": {
      const { min, max, step = rule.kind === "integer" ? 1 : (max - min) / 4 } = rule;
      return [...new Set([min, min + step, max])];
    }
    case "address":
      return ["127.0.0.1:9081", ...(rule.portMin === 0 ? ["127.0.0.1:0"] : [])];
    case "addresses":
      return ["10.0.0.1:9081,10.0.0.2:9081"];
    case "members":
      return ["1=10.0.0.1:9081,2=10.0.0.2:9081", "node-{1..3}:9081"];
    case "ids":
      return ["2,3"];
    case "nodeId":
      return [1, "auto"];
    default:
      return [name === "clusterSecret" ? "of sixteen letters" : "text"];
  }
}

/** Returns the setting that a value is for and its parsed form, ignoring other settings. */
function meaningOf(product: Product, [given]: Given): string {
  if (given?.meaning.kind !== "setting") return "not a setting";
  const { setting, upstream } = given.meaning;
  const reading = product.readValue(setting.rule, given.raw, given.text, upstream?.values);
  return "problem" in reading
    ? `refused: ${reading.problem}`
    : `${setting.name} = ${shown(reading.value)}`;
}

function isEnough(product: Product, given: Given): boolean {
  try {
    product.resolveConfig([given]);
    return given.length > 0;
  } catch {
    return false;
  }
}

function shown(value: unknown): string {
  return value === undefined ? "none" : JSON.stringify(value);
}
