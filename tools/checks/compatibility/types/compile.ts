import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runTool } from "../../packages/run-tool.ts";
import type { Finding } from "./finding.ts";

/** Matches a compiler error and its indented explanation lines. */
const errorPattern = /^(\S.*)\((\d+),(\d+)\): error TS\d+: (.*(?:\n +.*)*)/gm;

/** Matches the compiler's messages for a missing export. */
const missingExport =
  /^Namespace .* has no exported member '(\w+)'|has no exported member(?: named)? '(\w+)'|^Property '(\w+)' does not exist on type 'typeof import\(/;

/**
 * Compiles frozen programs against the packages they import, in one run. Each error is a use that
 * the release allowed. `project` is a tsconfig.json in `folder`.
 */
export async function compilePrograms(
  folder: string,
  project: string,
): Promise<(Finding & { readonly file: string })[]> {
  const compiler = join("node_modules", "typescript", "bin", "tsc");
  const args = [compiler, "-p", join(folder, project), "--pretty", "false"];
  const output = await runTool(process.execPath, args).then(
    () => "",
    ({ message }: Error) => message,
  );
  const errors = [...output.matchAll(errorPattern)];
  if (output !== "" && errors.length === 0) throw new Error(output);
  const pages = new Map<string, string[]>();
  return errors.map(([, path, line, column, message]) => {
    const page = pages.get(path!) ?? readFileSync(path!, "utf8").split("\n");
    pages.set(path!, page);
    return { ...findingAt(page, Number(line), Number(column), message!), file: path! };
  });
}

function findingAt(page: readonly string[], line: number, column: number, message: string) {
  const use = page[line - 1]!;
  const missing = missingExport.exec(message)?.slice(1).find(Boolean);
  if (missing !== undefined) {
    const alias = /(\w+)\.$/.exec(use.slice(0, column - 1))?.[1];
    const from = alias && page.join("\n").match(`import \\* as ${alias} from "(.*)"`)?.[1];
    return { from: from ?? titleOf(page), name: missing, problem: "is no longer exported" };
  }
  const name = /^\/\* (.+?) \*\//.exec(use)?.[1] ?? use;
  return { from: titleOf(page), name, problem: inPlainWords(use, message) ?? shorten(message) };
}

/** Rewords the compiler's cryptic errors about the helper types in `Hidden.mts`. */
function inPlainWords(use: string, message: string): string | undefined {
  const member = [...message.matchAll(/Type '"(\w+)"'/g)].at(-1)?.[1];
  if (member === undefined) return undefined;
  if (use.includes("Hidden.Needed<")) return `users must now provide ${member}`;
  const isLookedUp = /(?:Pick|Hidden\.Made)</.test(use) && message.includes("the constraint");
  return isLookedUp ? `${member} is no longer known` : undefined;
}

function titleOf(page: readonly string[]): string {
  return page[0]!.replace("// ", "");
}

/** Keeps an error's first line (the mismatch) and last line (the cause). */
function shorten(message: string): string {
  const lines = message.replace(/import\("[^"]*"\)\.?/g, "").split("\n");
  const [first, last] = [lines[0]!, lines.at(-1)!.trim()];
  return lines.length === 1 ? first : `${first} ${last}`;
}
