import { EngineError } from "./errors.ts";
import { nearest } from "./nearest.ts";

/** Returns the error for an option that is not among `known`, with the closest match. @internal */
export function unknownOption(call: string, name: string, known: readonly string[]): EngineError {
  const meant = suggestOption(name, known);
  const all = known.length === 0 ? "it takes no options" : `valid options are ${known.join(", ")}`;
  const hint = meant === undefined ? all : `did you mean ${meant}?`;
  const shown = JSON.stringify(name.slice(0, 100));
  return new EngineError("INVALID_REQUEST", `${call}: unknown option ${shown}; ${hint}`);
}

/** Throws `INVALID_REQUEST` for an unknown option, in a call that checks the values itself. @internal */
export function checkOptionNames(call: string, given: object, known: readonly string[]): void {
  for (const [name, value] of Object.entries(given)) {
    if (value !== undefined && value !== null && !known.includes(name))
      throw unknownOption(call, name, known);
  }
}

/** Suggests `ttlMs` for `ttl` or `ttlSeconds`, since most mistakes are in the unit suffix. */
function suggestOption(name: string, known: readonly string[]): string | undefined {
  const stem = stemOf(name);
  return known.find((one) => stemOf(one) === stem) ?? nearest(name, known);
}

function stemOf(name: string): string {
  return name.toLowerCase().replace(/(_?(ms|millis|milliseconds|secs?|seconds|max|bytes))+$/, "");
}
