import { isArray } from "../arguments/checks.ts";
import { declareCall, declareOptions } from "../arguments/declare-call.ts";
import {
  CALL_CHECKS,
  type CallOptions,
  READ_CHECKS,
  type ReadOptions,
  type WatchMembershipOptions,
} from "../client-types.ts";
import { WATCH_CHECKS, type WatchOptions } from "../watch-types.ts";

const checkGet = declareOptions<ReadOptions>("get", READ_CHECKS);

/**
 * Whether the options contain only a valid `consistency`. This fast path skips the full check,
 * which would make an in-memory read 10% slower.
 */
function hasOnlyConsistency(options: ReadOptions | undefined): boolean {
  const level = options?.consistency;
  if (level !== "linearizable" && level !== "lease" && level !== "eventual") return false;
  for (const field in options) if (field !== "consistency") return false;
  return true;
}

/** Argument checks for the methods of `BackendClient`. @internal */
export const CLIENT_CALLS = {
  get: (options: ReadOptions | undefined): void => {
    if (!hasOnlyConsistency(options)) checkGet(options);
  },
  keys: declareCall("getMulti", { keys: isArray }),
  getMulti: declareOptions<ReadOptions>("getMulti", READ_CHECKS),
  scanPrefix: declareOptions<ReadOptions>("scanPrefix", READ_CHECKS),
  watch: declareOptions<WatchOptions>("watch", WATCH_CHECKS),
  refresh: declareOptions<CallOptions>("refresh", CALL_CHECKS),
  settle: declareOptions<CallOptions>("settle", CALL_CHECKS),
  listMembers: declareOptions<CallOptions>("listMembers", CALL_CHECKS),
  getLeaderId: declareOptions<CallOptions>("getLeaderId", CALL_CHECKS),
  watchMembership: declareOptions<WatchMembershipOptions>("watchMembership", CALL_CHECKS),
} as const;
