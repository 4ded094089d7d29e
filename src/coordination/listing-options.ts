import { EngineError } from "../base/errors.ts";
import { isOptions, isSignal, isText } from "../client/api/arguments/checks.ts";
import { declareCall } from "../client/api/arguments/declare-call.ts";
import { isClient } from "./recipe-checks.ts";

/** Options for `listLocks` and `listSchedules`. */
export interface ListingOptions {
  /** Lists only the names that start with this text. */
  readonly prefix?: string;
  /** Cancels the reads when aborted. */
  readonly signal?: AbortSignal;
}

export function checkListing(call: string) {
  const options = isOptions<ListingOptions>({ prefix: isText, signal: isSignal });
  return declareCall(call, { client: isClient, options });
}

/** Escapes the start of a name as `recipePrefix` escapes a whole one. */
export function escapedPrefix(prefix: string | undefined): string {
  if (!/\p{Surrogate}/u.test(prefix ?? "")) return encodeURIComponent(prefix ?? "");
  throw new EngineError("INVALID_REQUEST", "the name or prefix contains an unpaired surrogate");
}
