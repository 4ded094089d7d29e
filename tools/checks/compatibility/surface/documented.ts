import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { capture } from "../../../../test/host/captured-io.ts";
import type { SurfaceList } from "./frozen-list.ts";
import type { Product } from "./product.ts";

/**
 * Matches a d-engine command up to the next pipe, redirection or comment. Matches only the npm
 * scripts meant for users.
 */
const command =
  /(?:^|[\s`(])((?:d-engine|npm (?:start|test|run (?:cluster|example:\w+)))(?: (?:"[^"]*"|'[^']*'|[^\s"'`|;&<>#()]+))*)/g;
/** Pages for contributors, not users. Later releases keep most of them in a subfolder. */
const forDevelopers =
  /^(?:docs\/(?:testing|mutations|releasing|benchmarks|soak)\.md|CHANGELOG\.md)$/;

/**
 * Collects what users may have copied from the docs and CLI help: commands, npm scripts and config
 * files. Example programs are checked in `programs/`.
 */
export async function collectDocumented(product: Product): Promise<string[]> {
  const texts = [...pagesOf(product.root), ...(await helpOf(product))];
  const found = texts.flatMap((text) => [
    ...[...text.replace(/\\\n\s*/g, "").matchAll(command)].map(([, line = ""]) => line.trim()),
    ...[...text.matchAll(/^```toml\n(.*?)^```$/gms)].map(([, toml = ""]) => toml),
  ]);
  const checked = await readDocumented(product, [...new Set(found)]);
  // Other matches are prose ("d-engine needs …") or examples of invalid input.
  return Object.keys(checked).filter(
    (text) => checked[text] === understood && (text.includes("\n") || !/[[…]/.test(text)),
  );
}

const understood = "understood";

/** Reports whether a checkout accepts each snippet, or why not. Only parses; runs nothing. */
export async function readDocumented(
  product: Product,
  documented: readonly string[],
): Promise<SurfaceList> {
  const manifest = readFileSync(join(product.root, "package.json"), "utf8");
  const { scripts } = JSON.parse(manifest) as { readonly scripts: object };
  const outcomeOf = async (text: string): Promise<string> => {
    const words = (text.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? []).map(unquoted);
    if (text.includes("\n")) return tryToml(product, text);
    if (words[0] === "d-engine") return await tryCommand(product, words.slice(1));
    const script = words[1] === "run" ? words[2] : words[1];
    return Object.hasOwn(scripts, script ?? "") ? understood : "no such script";
  };
  const found: [string, string][] = [];
  for (const text of documented) found.push([text, await outcomeOf(text)]);
  return Object.fromEntries(found);
}

async function tryCommand(product: Product, args: readonly string[]): Promise<string> {
  // With no arguments the CLI prints its help, which the parser does not treat as an error.
  if (args.length === 0) return "no command";
  const { io, result } = capture();
  try {
    await product.buildProgram(io, async () => undefined).parseAsync(args, { from: "user" });
    return understood;
  } catch (error) {
    if ((error as { readonly exitCode?: number }).exitCode === 0) return understood;
    return result().err.split("\n")[0] || String(error);
  }
}

function tryToml(product: Product, text: string): string {
  try {
    product.resolveConfig([product.readToml(text, "node.toml")]);
    return understood;
  } catch (error) {
    return (error as Error).message;
  }
}

function pagesOf(root: string): string[] {
  const below = (folder: string): string[] =>
    readdirSync(join(root, folder)).map((name) => `${folder}/${name}`);
  return ["README.md", "packages/d-engine/README.md", ...below("docs"), ...below("deploy")]
    .filter((path) => /\.(?:md|service|yaml)$/.test(path) && !forDevelopers.test(path))
    .map((path) => readFileSync(join(root, path), "utf8"));
}

async function helpOf(product: Product): Promise<string[]> {
  const names = product.buildProgram(capture().io, async () => undefined).commands;
  const texts = names.map(async (one) => {
    const { io, result } = capture();
    await product.runCli([one.name(), "--help"], io);
    return result().out;
  });
  return await Promise.all(texts);
}

/** Strips quotes and replaces shell variables with 1, which is a valid id, key or file name. */
function unquoted(word: string): string {
  return word.replace(/["']/g, "").replace(/\$\{?\w+\}?/g, "1");
}
