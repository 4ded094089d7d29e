import { CommanderError } from "commander";
import { readFlags } from "../../../src/cli/etcd/serve/read-flags.ts";
import { buildProgram } from "../../../src/cli/run-cli.ts";
import { capture } from "../../../test/host/captured-io.ts";

/** Shell keywords, wrappers and variable assignments that may precede a command. */
const prefixes =
  /^(?:(?:npx|exec|do|then|else|time|sudo|!|if|while)\s+|[A-Za-z_]\w*=(?:"[^"]*"|'[^']*'|\S*)\s+|[({]\s*)+/;

/**
 * Finds unknown commands, unknown options and invalid values in a script's d-engine commands. If
 * `npmScripts` is given, also finds npm scripts that are not in it. Runs nothing. Shell variables
 * are replaced with `1`.
 */
export async function findBadCommands(
  script: string,
  npmScripts?: ReadonlySet<string>,
): Promise<string[]> {
  const found: string[] = [];
  for (const command of commandsOf(script)) {
    const words = wordsOf(command);
    if (words[0] === "d-engine") {
      const problem = await parseOnly(words.slice(1));
      if (problem !== undefined) found.push(`${command}: ${problem}`);
    }
    const name = words[0] === "npm" ? npmScript(words) : undefined;
    if (name !== undefined && npmScripts?.has(name) === false)
      found.push(`${command}: no such script`);
  }
  return found;
}

/**
 * Splits a script into commands, joining continued lines and dropping comments, heredocs and
 * redirections.
 */
function commandsOf(script: string): string[] {
  return script
    .replace(/\\\n\s*/g, " ")
    .replace(/<<-?\s*['"]?(\w+)['"]?([^\n]*)\n.*?\n\1(?=\n|$)/gs, "$2")
    .replace(/(^|\s)#.*$/gm, "$1")
    .split(/\n|&&|\|\|?|;|&(?!\d|>)|\$\(/)
    .map((part) => part.replace(/\s\d?(?:>>?|<)(?:&\d|\s*[^\s)]+)/g, " ").trim())
    .map((part) => part.replace(prefixes, "").replace(/\)+$/, "").trim())
    .filter((part) => part !== "");
}

function wordsOf(command: string): string[] {
  const words = command.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? [];
  return words.map((word) => word.replace(/["']/g, "").replace(/\$\{?[A-Za-z_]\w*\}?/g, "1"));
}

function npmScript([, verb = "", name]: readonly string[]): string | undefined {
  return verb === "run" ? name : ["start", "test"].includes(verb) ? verb : undefined;
}

/** Parses the arguments with the real CLI, without running the command. */
async function parseOnly(args: readonly string[]): Promise<string | undefined> {
  if (args[0] === "etcd" && args[1] === "serve") return problemOfEtcdFlags(args.slice(2));
  const { io, result } = capture();
  try {
    await buildProgram(io, async () => undefined).parseAsync(args, { from: "user" });
    return undefined;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? undefined : (result().err.split("\n")[0] ?? error.message);
  }
}

/** `etcd serve` has its own parser, for Go's flag syntax. */
function problemOfEtcdFlags(args: readonly string[]): string | undefined {
  try {
    readFlags(args, {});
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
