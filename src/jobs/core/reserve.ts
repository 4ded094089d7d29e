import type { TxnCondition } from "../../client/api/kv/txn-steps.ts";

/**
 * Returns the condition with which a transaction on the queue at `prefix` asks a full store for its job
 * reserve. It always holds. The transaction must add only a few hundred bytes for each job that it
 * moves, or free as much as it adds (rule: full-store-reserve).
 */
export function usingReserve(prefix: string): TxnCondition {
  return { key: `${prefix}use-reserve`, exists: false };
}

/** Like `usingReserve`, for any writes. A full store refuses them once `percent` of the reserve is in use. */
export function usingReserveUpTo(prefix: string, percent: number): TxnCondition {
  return { key: `${prefix}use-reserve/${percent}`, exists: false };
}

/** The characters of a result or an error message that are stored even in a full store. */
export const LEAN_CHARS_MAX = 100;
