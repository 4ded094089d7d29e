/// <reference path="./cross-spawn.d.ts" />

import * as quoting from "cross-spawn/lib/util/escape.js";
import resolveCommand from "cross-spawn/lib/util/resolveCommand.js";
import { EngineError } from "../../base/errors.ts";
import { cannotRun } from "./process-group.ts";

/** The arguments of `spawn` for a command. */
export interface WindowsCommand {
  readonly file: string;
  readonly args: readonly string[];
  readonly windowsVerbatimArguments: boolean;
}

/**
 * Finds a program as cmd.exe would. A `.cmd` or `.bat` file, such as `npm`, runs in cmd.exe, with
 * each argument escaped so that it stays text.
 *
 * @throws EngineError `INVALID_REQUEST` if the program is missing or cannot take an argument
 */
export function windowsCommand(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): WindowsCommand {
  const file = resolveCommand({ command: program, options: { env } });
  if (file === undefined) {
    throw cannotRun(
      program,
      Object.assign(new Error(`spawn ${program} ENOENT`), { code: "ENOENT" }),
    );
  }
  if (!/\.(?:cmd|bat)$/i.test(file)) return { file, args, windowsVerbatimArguments: false };
  return {
    file: process.env.ComSpec ?? "cmd.exe",
    args: ["/d", "/s", "/c", `"${batchLine(file, args)}"`],
    windowsVerbatimArguments: true,
  };
}

/** Returns the command line for cmd.exe that runs a batch file. */
export function batchLine(file: string, args: readonly string[]): string {
  const broken = args.findIndex((arg) => /[\r\n]/.test(arg));
  if (broken !== -1) {
    throw new EngineError(
      "INVALID_REQUEST",
      `cannot run ${file}: argument ${broken + 1} has a line break, at which cmd.exe would end ` +
        "the command; pass that text in a file or an environment variable",
    );
  }
  // A batch file parses its arguments again. Their quotes protect them, unless they contain one.
  const isEscapedTwice = args.some((arg) => arg.includes('"'));
  // All backslashes before a quote must be doubled, but the library doubles only the last one.
  const doubled = args.map((arg) => arg.replace(/\\+(?="|$)/g, (run) => run + run.slice(1)));
  const escaped = doubled.map((arg) => quoting.argument(arg, isEscapedTwice));
  // A path has no quotes of its own, so quoting protects all of it but the percent signs.
  return [`"${file.replaceAll("%", '"^%"')}"`, ...escaped].join(" ");
}
