import type { KeyRange } from "../../client/api/kv/range.ts";
import type { TxnResult } from "../../client/api/kv/txn.ts";
import type { WatchBatch, WatchEvent } from "../../client/api/watch-types.ts";
import type { Ended } from "./program.ts";

/** A transaction, identified by the value that it writes. */
export interface SeenTxn {
  readonly attempt: string;
  readonly ended: Ended<Pick<TxnResult, "succeeded" | "revision">>;
}

/** A range read over all the programs' keys. */
export interface SeenRange {
  /** The requested revision, or `undefined` for the current one. */
  readonly revision: number | undefined;
  readonly consistency: "linearizable" | "eventual";
  readonly ended: Ended<KeyRange>;
}

/** Everything that one watch delivered, across reconnects. */
export interface SeenWatch {
  readonly name: string;
  /** The node whose machine the program shares, or 0 for none. */
  readonly place: number;
  readonly from: string;
  /** The exclusive end of the watched range. */
  readonly to: string;
  readonly only: WatchEvent["kind"] | undefined;
  /** Whether events include the previous value. */
  readonly previous: boolean;
  /** The first revision that the watch must deliver, or `undefined` until that is known. */
  startRevision: number | undefined;
  readonly batches: WatchBatch[];
  /** All events up to this revision have been delivered. */
  revision: number;
  /** Set if the watch ended because the history after this revision was compacted. */
  compactedAt: number | undefined;
  isOpen: boolean;
}

/** An expiring key, identified by its value. */
export interface SeenExpiringKey {
  readonly attempt: string;
  readonly ttlMs: number;
  readonly callMs: number;
  /** The last time the holder believed that it held the lease, or 0 for a TTL put. */
  heldMs: number;
  /** The lease was revoked explicitly. */
  isRevoked: boolean;
}

/** Everything that a run's programs observed. */
export class Observations {
  readonly txns: SeenTxn[] = [];
  readonly ranges: SeenRange[] = [];
  readonly watches: SeenWatch[] = [];
  readonly lives: SeenExpiringKey[] = [];
  /** The highest revision that any call has returned. */
  acknowledged = 0;

  acknowledge(revision: number): void {
    this.acknowledged = Math.max(this.acknowledged, revision);
  }
}
