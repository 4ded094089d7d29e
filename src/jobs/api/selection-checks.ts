/* Checks the options that select jobs by their failure or their text, for both kinds of queue. */

import { EngineError } from "../../base/errors.ts";
import { checkOf, isOneOf, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../../client/api/arguments/declare-call.ts";
import { nearest } from "../../client/api/arguments/nearest.ts";
import { CALL_CHECKS } from "../../client/api/client-types.ts";
import { FAILURE_KEY, isFailureKey, isIntegerIn, isState, PAGE_CHECKS } from "./argument-checks.ts";
import type { FailuresOptions, RunAllNowOptions } from "./failure-types.ts";
import type { ListOptions } from "./job-types.ts";
import type { SearchOptions } from "./search-types.ts";

const searchCharsMax = 400;
const isSearchText = checkOf(
  `1 to ${searchCharsMax} characters of valid Unicode, and not blank`,
  (value) => {
    if (typeof value !== "string" || value.length > searchCharsMax) return false;
    return value.trim() !== "" && !/\p{Surrogate}/u.test(value);
  },
);

/** Returns the check of `search` for a kind of queue, whose states pass the check `state`. */
export function declareSearch(
  state: typeof isState,
): (given: { text: unknown; options: unknown }) => void {
  const options = isOptions<SearchOptions>({ ...PAGE_CHECKS, state });
  return declareCall("search", { text: isSearchText, options });
}

export const checkSearch = declareSearch(isState);
export const checkFailures = declareOptions<FailuresOptions>("failures", {
  ...CALL_CHECKS,
  limit: isIntegerIn(1, 100_000),
});

/** Refuses a filter that no job in `state` can pass. */
export function checkListFilter(state: string, options: ListOptions | undefined): void {
  if (options?.only && state !== "delayed")
    throw invalid(`list: only applies to delayed jobs, not to ${state} ones`);
  if (!options?.failure) return;
  if (options.only === "planned" || (state !== "delayed" && state !== "failed"))
    throw invalid("list: failure applies to failed jobs, and to delayed ones that back off");
}

const bulkChecks = {
  retryAll: { failure: isFailureKey },
  runAllNow: { only: isOneOf("backoff"), failure: isFailureKey },
};
const usages = {
  retryAll: "{ failure: group.key }",
  runAllNow: '{ only: "backoff" } or { failure: group.key }',
};

/**
 * Returns the options of a bulk call. These calls also serve as callbacks, which get any argument, so
 * most are ignored. But ignoring one that was meant to select jobs would change all of them.
 */
export function selectionOf(call: keyof typeof bulkChecks, given: unknown): RunAllNowOptions {
  const checks = bulkChecks[call];
  const refusal = (what: string) => invalid(`${call}: ${what}; pass ${usages[call]}`);
  if (isSelector(given)) throw refusal("options must be an object");
  if (typeof given !== "object" || given === null || ArrayBuffer.isView(given)) return {};
  for (const [name, value] of Object.entries(given)) {
    if (!Object.hasOwn(checks, name) && (isSelector(value) || isMisspelled(name, value)))
      throw refusal(`unknown option ${JSON.stringify(name.slice(0, 100))}`);
  }
  const { only, failure } = given as RunAllNowOptions;
  // `{ failure: groups[0]?.key }` must not end every sleep once the failures are gone.
  if (call === "runAllNow" && "failure" in given && !("only" in given))
    isFailureKey(failure, call, "failure");
  // Other unknown options get the usual warning, unless the object is clearly a callback's argument.
  const isFlat =
    given.constructor === Object && Object.values(given).every((value) => Object(value) !== value);
  isOptions<object>(checks)(isFlat ? given : { only, failure }, call, "options");
  return { ...(only && { only }), ...(failure && { failure }) };
}

function isSelector(value: unknown): boolean {
  const pattern = /^(?:back(?:ing)?[-_ ]?offs?|planned)$/i;
  return [value]
    .flat()
    .some((one) => typeof one === "string" && (pattern.test(one) || FAILURE_KEY.test(one)));
}

/** Numbers and objects are left alone, because results such as those of `counts` and `status` have them. */
function isMisspelled(name: string, value: unknown): boolean {
  if (typeof value !== "string" && typeof value !== "boolean") return false;
  if (/^(?:only|failure|back(?:ing)?_?off)/i.test(name)) return true;
  // Any short word is near "only", so the first letter must be right.
  return /^[of]/.test(name) && nearest(name, ["only", "failure"]) !== undefined;
}

function invalid(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}
