import { EngineError } from "../../base/errors.ts";

/** The kind of source that a configuration value came from. */
export type ConfigOrigin = "default" | "file" | "environment" | "commandLine" | "option";

/** One problem found in a configuration. */
export interface ConfigProblem {
  /** The setting's name as written in its source, or the names of several conflicting settings. */
  readonly key: string;
  /** The offending value as text, or `undefined` if no single value is at fault. Never a secret. */
  readonly value: string | undefined;
  readonly origin: ConfigOrigin;
  /** Where the value was set, such as `node.toml:12`, `environment`, `command line` or `option`. */
  readonly source: string;
  /** The requirement that the value violates, including any limits. */
  readonly problem: string;
  /** How to fix the problem. */
  readonly fix: string;
}

/** An `EngineError` with code `INVALID_REQUEST` that lists all problems in a configuration. */
export class ConfigError extends EngineError {
  /** The first 100 problems. The message says how many more there are. */
  readonly problems: readonly ConfigProblem[];

  constructor(problems: readonly ConfigProblem[], moreProblems = 0) {
    super("INVALID_REQUEST", messageOf(problems, moreProblems));
    this.problems = problems;
  }
}

function messageOf(problems: readonly ConfigProblem[], moreProblems: number): string {
  const [only] = problems;
  if (only !== undefined && problems.length === 1) return `bad configuration: ${problemText(only)}`;
  const lines = problems.map((problem) => `\n  ${problemText(problem)}`);
  const more = moreProblems === 0 ? "" : `\n  and ${moreProblems} more`;
  return `bad configuration, ${problems.length + moreProblems} problems:${lines.join("")}${more}`;
}

function problemText({ key, value, source, problem, fix }: ConfigProblem): string {
  const what = value === undefined ? key : `${key} = ${value}`;
  return oneLine(`${what} (${source}) ${problem}: ${fix}`);
}

/** Replaces control characters, such as newlines in file names, to keep the text on one line. */
export function oneLine(text: string): string {
  return text.replace(/[\p{Control}\p{Bidi_Control}]/gu, "?");
}
