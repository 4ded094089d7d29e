/**
 * An observation by a lock holder, lease holder or watcher, printed as one JSON line. Times are
 * monotonic nanoseconds since the run began.
 */
export type Sighting =
  | WatchBegan
  | WatchedBatch
  | WatchEnded
  | HeldLock
  | LeasedKey
  | { readonly kind: "problem"; readonly who: string; readonly what: string };

/** A watch was established and delivers everything after `afterRevision`. */
export interface WatchBegan {
  readonly kind: "watch began";
  readonly watch: string;
  readonly afterRevision: number;
}

/** A batch of events delivered by a watch, in order. */
export interface WatchedBatch {
  readonly kind: "batch";
  readonly watch: string;
  readonly revision: number;
  readonly events: readonly SeenEvent[];
}

export interface SeenEvent {
  readonly revision: number;
  readonly kind: "put" | "delete";
  readonly key: string;
  readonly value: string;
}

/** A watch ended after delivering everything up to `untilRevision`. */
export interface WatchEnded {
  readonly kind: "watch ended";
  readonly watch: string;
  readonly untilRevision: number;
}

/** A client held a lock, and verified this at both `fromNs` and `untilNs`. */
export interface HeldLock {
  readonly kind: "held";
  readonly lock: string;
  readonly who: string;
  readonly token: number;
  readonly fromNs: number;
  readonly untilNs: number;
  /** Whether the lock was released or its lease expired. */
  readonly end: "released" | "lost";
  /** The revisions of the writes made under the lock. */
  readonly writes: readonly number[];
}

/** A key that expired with its lease or TTL. */
export interface LeasedKey {
  readonly kind: "leased";
  readonly who: string;
  readonly key: string;
  readonly ttlMs: number;
  /** When the last acknowledged write or renewal was sent. */
  readonly renewedNs: number;
  /** When a linearizable read first returned without the key. */
  readonly goneNs: number;
}
