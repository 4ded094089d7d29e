/* Checks the options that select jobs by their failure or their text, for both kinds of queue. */

import { EngineError } from "../../base/errors.ts";
import { checkOf, isOneOf, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../../client/api/arguments/declare-call.ts";
import { CALL_CHECKS } from "../../client/api/client-types.ts";
import { isFailureKey, isIntegerIn, isName, isState, PAGE_CHECKS } from "./argument-checks.ts";
import type {
  BulkOptions,
  FailuresOptions,
  RetryAllOptions,
  RunAllNowOptions,
} from "./failure-types.ts";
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
  retryAll: isOptions<RetryAllOptions>({ group: isName, failure: isFailureKey }),
  runAllNow: isOptions<RunAllNowOptions>({
    group: isName,
    failure: isFailureKey,
    only: isOneOf("backoff"),
  }),
  cancelAll: isOptions<BulkOptions>({ group: isName }),
  removeAll: isOptions<BulkOptions>({ group: isName }),
};

/** Checks the options of a call that changes many jobs, and returns a copy. */
export function selectionOf(
  call: keyof typeof bulkChecks,
  options: RunAllNowOptions | undefined,
): RunAllNowOptions {
  bulkChecks[call](options, call, "options");
  const given = options ?? {};
  const { group, only, failure } = given;
  // `{ group: user.tenant }` must not change the jobs of all tenants if the user has none.
  if ("group" in given) isName(group, call, "group");
  // `{ failure: groups[0]?.key }` must not end every sleep once the failures are gone.
  if (call === "runAllNow" && "failure" in given && !("only" in given))
    isFailureKey(failure, call, "failure");
  return { ...(group && { group }), ...(only && { only }), ...(failure && { failure }) };
}

function invalid(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}
