import { CORE_SCHEMA, load, Type } from "js-yaml";
import { readConfigText } from "../../../host/config/config-text.ts";
import { strangeCharacter } from "../../../platform/user-files/user-text.ts";
import { EtcdFlags, flagError } from "./etcd-flags.ts";
import { findFlag, type KnownFlag } from "./flag-table.ts";
import { VALUE_FORMS } from "./flag-values.ts";

/** The flags behind the keys of the two TLS sections, where their names differ. */
const SECTIONS: Readonly<Record<string, (key: string) => string>> = {
  "client-transport-security": (key) => key.replace(/^allowed-/, "client-cert-$&"),
  "peer-transport-security": (key) => `peer-${key.replace(/^allowed-/, "cert-$&")}`,
};

/** The default schema would turn a name such as 2024-01-01 into a date. Merge keys are kept. */
const schema = CORE_SCHEMA.extend({
  implicit: [
    new Type("tag:yaml.org,2002:merge", { kind: "scalar", resolve: (text) => text === "<<" }),
  ],
});

/**
 * Reads etcd's YAML (or JSON) file. Like etcd, it accepts unknown keys, but not in a TLS section.
 *
 * @throws ConfigError
 */
export function readConfigFile(path: string): { flags: EtcdFlags; unknown: readonly string[] } {
  const flags = new EtcdFlags();
  const unknown: string[] = [];
  const at = (key: string) => ({ key, origin: "file", source: path }) as const;
  const set = (flag: KnownFlag, key: string, value: unknown): void => {
    if (value === null) return;
    const text = textOf(flag, value);
    if (text !== undefined) flags.set(flag, text, at(key));
    else throw flagError(at(key), "has a value of the wrong type", `use ${VALUE_FORMS[flag.type]}`);
  };
  for (const [key, value] of Object.entries(readMapping(path))) {
    const flag = findFlag(key);
    if (flag !== undefined) set(flag, key, value);
    else if (key === "discovery-config") set(findFlag("discovery")!, key, endpointsIn(value));
    else if (!Object.hasOwn(SECTIONS, key)) unknown.push(key);
    else if (value !== null && !isMapping(value)) {
      throw flagError(at(key), "is not a mapping", "put keys such as cert-file under it");
    }
    const section = Object.hasOwn(SECTIONS, key) && isMapping(value) ? value : {};
    for (const [inner, given] of Object.entries(section)) {
      const found = findFlag(SECTIONS[key]!(inner));
      if (found !== undefined) set(found, `${key}.${inner}`, given);
      else if (given) throw flagError(at(`${key}.${inner}`), "is unknown", "correct or remove it");
    }
  }
  return { flags, unknown };
}

function readMapping(path: string): Readonly<Record<string, unknown>> {
  const from = { key: "--config-file", origin: "file", source: path } as const;
  const text = readConfigText(path, "YAML", from.key);
  const refuse = (problem: string, fix: string): never => {
    const strange = strangeCharacter(text);
    throw flagError(from, strange ? `${problem}; it contains ${strange}` : problem, fix);
  };
  let content: unknown;
  try {
    // With `json`, the last of two equal keys wins, as in etcd.
    content = load(text, { schema, json: true }) ?? {};
  } catch (error) {
    const [reason] = (error as Error).message.split(/:?\n/);
    refuse(`is not valid YAML (${reason})`, "fix the syntax");
  }
  if (isMapping(content)) return content;
  return refuse("is not a YAML mapping", 'write lines such as "name: infra1"');
}

function isMapping(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function endpointsIn(section: unknown): string | null {
  return isMapping(section) && section.endpoints ? String(section.endpoints) : null;
}

/** Converts a YAML value to the text of a flag. A duration without a unit is in nanoseconds. */
function textOf({ type }: KnownFlag, value: unknown): string | undefined {
  if (Array.isArray(value)) {
    return type === "list" && value.every((item) => typeof item !== "object")
      ? value.join(",")
      : undefined;
  }
  if (isMapping(value)) return undefined;
  const text = String(value);
  // etcd reads YAML 1.1, which has more words for booleans.
  if (type === "bool")
    return text.replace(/^(?:y|yes|on)$/i, "true").replace(/^(?:n|no|off)$/i, "false");
  return type === "duration" && typeof value === "number" ? `${text}ns` : text;
}
