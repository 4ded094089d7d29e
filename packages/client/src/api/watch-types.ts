import type { EngineError } from "@d-engine/core";
import { type FieldChecks, isBoolean, isNumber, isOneOf } from "./arguments/checks.js";
import { CALL_CHECKS, type CallOptions } from "./client-types.js";

/**
 * A key with everything that the store knows about it. The bytes are yours. Watches of a server in Rust
 * leave `createRevision` and `version` undefined, and of `previous` also `modRevision`.
 */
export interface KeyRecord {
  readonly key: Uint8Array;
  /** The value, which is empty if you asked only for keys. */
  readonly value: Uint8Array;
  /** The revision that created the key. A key that was deleted and created again has a new one. */
  readonly createRevision: number;
  /** The revision of the last write. */
  readonly modRevision: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number;
  /** The id of the lease that the key belongs to, or 0. */
  readonly lease: number;
}

/** A change of a key. */
export type WatchEvent =
  | {
      readonly kind: "put";
      /** The revision of the change. */
      readonly revision: number;
      readonly record: KeyRecord;
      /** The key before the change. Only with the option `previous`, and if the key existed. */
      readonly previous: KeyRecord | undefined;
    }
  | {
      readonly kind: "delete";
      readonly revision: number;
      readonly key: Uint8Array;
      readonly previous: KeyRecord | undefined;
    };

/** All selected changes of one or several complete revisions, in order. */
export interface WatchBatch {
  /** The last of these revisions. */
  readonly revision: number;
  readonly events: readonly WatchEvent[];
}

/** Options of `watch`. */
export interface WatchOptions extends Pick<CallOptions, "signal"> {
  /**
   * The first revision to report. It may lie in the future. A server in Rust has no history, so that the
   * watch ends with `UNIMPLEMENTED`.
   * @defaultValue the next revision
   */
  readonly fromRevision?: number;
  /**
   * Whether events include the key as it was before.
   * @defaultValue false
   */
  readonly previous?: boolean;
  /**
   * Reports only this kind of change.
   * @defaultValue both
   */
  readonly only?: WatchEvent["kind"];
  /**
   * How many milliseconds in a row the watch waits for a node that serves it. Then it ends with
   * `CLUSTER_UNAVAILABLE`.
   * @defaultValue Infinity
   */
  readonly timeoutMs?: number;
}

/** @internal */
export const WATCH_CHECKS: FieldChecks<WatchOptions> = {
  ...CALL_CHECKS,
  fromRevision: isNumber,
  previous: isBoolean,
  only: isOneOf("put", "delete"),
};

/**
 * Reports every change of the selected keys exactly once and in order, even if connections break or
 * the leader changes (checks W1-W9). If you read too slowly, you get what you missed from the
 * history. Use one `for await` per watch; `break` ends it, and so does closing the client.
 *
 * If the watch cannot go on, `next` rejects, and `revision` says how far it got:
 * - `COMPACTED`: the history no longer reaches back to where the watch was. Read the keys again,
 *   and watch from that revision on. A server in Rust has no history: there it follows every break of the
 *   connection during which something was written.
 * - `RATE_LIMITED`: no node had room for the watch for the client's `timeoutMs`, or for a minute if
 *   it was served before.
 * - `CLUSTER_UNAVAILABLE`: no node has served it for the `timeoutMs` of the watch. By default it
 *   waits, and `refusal` says why.
 * - the reason of `signal`, or whatever a node refuses.
 */
export interface Watch extends AsyncIterableIterator<WatchBatch, undefined> {
  /**
   * Everything up to this revision has been reported. The number grows even while nothing changes.
   * To continue later, open a watch from `revision + 1`. Before `ready` it is the revision before
   * `fromRevision`, or 0.
   */
  readonly revision: number;
  /**
   * Why no node serves the watch at the moment: `CLUSTER_UNAVAILABLE` if none answers,
   * `RATE_LIMITED` if they have no room for it. The client keeps trying, with growing pauses.
   * `undefined` if nothing is wrong, or if the client cannot tell.
   */
  readonly refusal?: EngineError | undefined;
  /**
   * Resolves when the watch is open, to the revision after which it starts: every later write will
   * be reported. Rejects like `next`, and if no node has served the watch within the client's
   * `timeoutMs`; the watch is closed then.
   */
  ready(): Promise<number>;
}
