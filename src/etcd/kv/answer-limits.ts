import { StatusError } from "../../member/node/streams/served-call.ts";

/**
 * Maximum pairs in a response that must be listed in memory before it is sent: a range that is not
 * sorted by key, or all ranges of a transaction. Each takes a few hundred bytes besides its value.
 */
export const LISTED_PAIRS_MAX = 1_000_000;

/** The hint for a client whose response fails after its write has succeeded. */
export const WAS_APPLIED = "the request was applied";

/**
 * Builds the error for an oversized response. Truncating it would go unnoticed, because etcd never
 * truncates and clients do not check.
 */
export function tooLarge(bytesMax: number, hint: string): StatusError {
  return exceeded(`${bytesMax} bytes`, hint);
}

export function tooManyListed(hint: string): StatusError {
  return exceeded(`${LISTED_PAIRS_MAX} keys`, hint);
}

function exceeded(limit: string, hint: string): StatusError {
  const text = `etcdserver: the response has more than ${limit}; ${hint}`;
  return new StatusError("RESOURCE_EXHAUSTED", text);
}
