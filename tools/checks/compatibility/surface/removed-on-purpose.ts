import type { ListName } from "./frozen-list.ts";

/** Released behavior that was removed deliberately. */
export interface Removal {
  readonly list: ListName;
  /** The failing test's message, up to the semicolon. */
  readonly loss: string;
  /** Why there was no alternative, and what users should do instead. Also goes in the changelog. */
  readonly reason: string;
}

/**
 * Each entry breaks a compatibility promise and needs a reason that users would accept. Keep an
 * entry for as long as an earlier release is checked. An entry that matches nothing is an error.
 */
export const REMOVED_ON_PURPOSE: readonly Removal[] = [
  {
    list: "settings",
    loss: 'keysMax, default: was "8388608", is now "281474976710656"',
    reason:
      "nothing that was accepted is now refused: the disk limits the number of keys. " +
      "To keep the old limit, set keys_max = 8388608",
  },
  {
    list: "settings",
    loss: 'keysMax, default: was "16000000", is now "281474976710656"',
    reason:
      "nothing that was accepted is now refused: the disk limits the number of keys. " +
      "To keep the old limit, set keys_max = 16000000",
  },
  {
    list: "settings",
    loss: 'txnOperationsMax, default: was "128", is now "10000"',
    reason:
      "nothing that was accepted is now refused, and job queues need larger transactions. " +
      "To keep the old limit, set txn_operations_max = 128",
  },
];
