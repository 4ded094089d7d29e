import { EngineError } from "../../base/errors.ts";
import { type FieldChecks, isBoolean, isNumber, isOneOf } from "./arguments/checks.ts";
import { CALL_CHECKS, type CallOptions } from "./client-types.ts";

/**
 * A key with its value and metadata. You own the byte arrays. In watch events from a Rust d-engine
 * server, `createRevision`, `version` and `previous.modRevision` are undefined.
 */
export interface KeyRecord {
  readonly key: Uint8Array;
  /** The value, or an empty array if you requested only keys. */
  readonly value: Uint8Array;
  /** The revision at which the key was created. Deleting and recreating the key resets it. */
  readonly createRevision: number;
  /** The revision of the last write. */
  readonly modRevision: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number;
  /** The id of the lease that the key is attached to, or 0. */
  readonly lease: number;
}

/** A change to a key. */
export type WatchEvent =
  | {
      readonly kind: "put";
      /** The revision of the change. */
      readonly revision: number;
      readonly record: KeyRecord;
      /** The record before the change, if the key existed and the `previous` option is set. */
      readonly previous: KeyRecord | undefined;
    }
  | {
      readonly kind: "delete";
      readonly revision: number;
      readonly key: Uint8Array;
      readonly previous: KeyRecord | undefined;
    };

/** All matching changes from one or more complete revisions, in order. */
export interface WatchBatch {
  /** The last revision in this batch. */
  readonly revision: number;
  readonly events: readonly WatchEvent[];
}

/** Options for `watch`. */
export interface WatchOptions extends Pick<CallOptions, "signal"> {
  /**
   * The first revision to report, which may be in the future. A Rust d-engine server keeps no
   * history, so setting this makes the watch fail with `UNIMPLEMENTED`.
   * @defaultValue the next revision
   */
  readonly fromRevision?: number;
  /**
   * Whether events include the previous record. If one write replaces or deletes more than 64 MiB of
   * watched values, the watch then ends with `COMPACTED` instead of loading them all.
   * @defaultValue false
   */
  readonly previous?: boolean;
  /**
   * Reports only this kind of change.
   * @defaultValue both
   */
  readonly only?: WatchEvent["kind"];
  /**
   * How long the watch may go without a node to serve it, in milliseconds, before it fails with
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
 * Delivers every change to the selected keys exactly once and in order, across reconnects and
 * leader changes. A slow consumer catches up from the history. Use one `for await` per watch.
 * `break` ends the watch, and so does closing the client.
 *
 * If the watch cannot continue, `revision` says how far it got, and `next` rejects with:
 * - `COMPACTED`: the revisions that the watch needs have been compacted. Read the keys again and
 *   watch from the revision of that read. A Rust d-engine server keeps no history, so it causes
 *   this error whenever something was written during a disconnect.
 * - `RATE_LIMITED`: no node had capacity for the watch within the client's `timeoutMs`, or within a
 *   minute if the watch was already running.
 * - `CLUSTER_UNAVAILABLE`: no node served the watch within the watch's own `timeoutMs`. By default
 *   the watch waits indefinitely, and `refusal` says why.
 * - The reason of `signal`, or any other error returned by a node.
 */
export interface Watch extends AsyncIterableIterator<WatchBatch, undefined> {
  /**
   * All changes up to this revision have been delivered. It advances even if the watched keys do
   * not change. To resume later, watch from `revision + 1`. Until `ready` resolves, it is
   * `fromRevision - 1`, or 0.
   */
  readonly revision: number;
  /**
   * Why no node is currently serving the watch: `CLUSTER_UNAVAILABLE` if none responds, or
   * `RATE_LIMITED` if they are at capacity. The client keeps retrying with backoff. `undefined` if
   * the watch is healthy or the cause is unknown.
   */
  readonly refusal?: EngineError | undefined;
  /**
   * Resolves once the watch is established, to the revision after which every write is reported.
   * Rejects like `next`, and also if no node serves the watch within the client's `timeoutMs`,
   * which closes the watch. Rejects with `CLOSED` if the watch was closed before it was established.
   */
  ready(): Promise<number>;
}

/** Returns the error of `ready` for a watch that ended, with `error` or normally, before it began. */
export function neverBegan(error: unknown): unknown {
  return error ?? new EngineError("CLOSED", "the watch was closed");
}
