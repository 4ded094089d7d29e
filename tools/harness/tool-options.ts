import { randomInt } from "node:crypto";
import { resolve } from "node:path";

/** A mistake on the command line. The tool prints its message, and exits with 2. */
export class UsageError extends Error {}

export interface Option<T> {
  /** Stands for the value in the help. A flag has none. */
  readonly placeholder?: string;
  readonly help: string;
  /** Gets `undefined` if the option is missing, and the empty string for a flag that is set. */
  read(given: string | undefined, flag: string): T;
}

function valued<T, Default extends T | undefined>(
  placeholder: string,
  help: string,
  fallback: Default,
  expected: string,
  parse: (given: string) => T | undefined,
): Option<T | Default> {
  return {
    placeholder,
    help: fallback === undefined ? help : `${help} (default ${fallback})`,
    read(given, flag) {
      if (given === undefined && fallback === undefined) return fallback;
      const value = parse(given ?? String(fallback));
      if (value === undefined) throw new UsageError(`${flag} must be ${expected}, got "${given}"`);
      return value;
    },
  };
}

function integer<Default extends number | undefined>(
  help: string,
  fallback: Default,
  min = 1,
  max = Number.MAX_SAFE_INTEGER,
): Option<number | Default> {
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  return valued<number, Default>("N", help, fallback, `an integer ${range}`, (given) =>
    /^\d+$/.test(given) && Number(given) >= min && Number(given) <= max ? Number(given) : undefined,
  );
}

const flag = (help: string): Option<boolean> => ({ help, read: (given) => given !== undefined });

/** The kinds of options. An option whose `fallback` is `undefined` may be missing. */
export const option = {
  flag,
  integer,
  positive: <Default extends number | undefined>(help: string, fallback: Default) =>
    valued<number, Default>("N", help, fallback, "a number above 0", (given) =>
      Number.isFinite(Number(given)) && Number(given) > 0 ? Number(given) : undefined,
    ),
  text: (placeholder: string, help: string) =>
    valued<string, undefined>(placeholder, help, undefined, "text", (given) => given),
  /** Yields an absolute path. */
  path: <Default extends string | undefined>(help: string, fallback: Default) =>
    valued<string, Default>("PATH", help, fallback, "a path", (given) => resolve(given)) as Option<
      Default extends string ? string : string | undefined
    >,
  choice: <const T extends string, Default extends T | undefined>(
    help: string,
    choices: readonly T[],
    fallback: Default,
  ) =>
    valued<T, Default>("NAME", help, fallback, `one of ${choices.join(", ")}`, (given) =>
      choices.find((choice) => choice === given),
    ),
  /** `runTool` prints the value of the option `seed`. */
  seed: (help: string): Option<number> => ({
    ...integer(help, randomInt(1, 2 ** 31), 0),
    help: `${help} (default: random, printed)`,
  }),
  json: flag("print the report as JSON"),
};
