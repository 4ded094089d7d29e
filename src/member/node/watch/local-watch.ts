import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import type { KeySpan } from "../../../wire/codec/kv-command.ts";

/** The keys, start revision and options of a watch. Omitted fields default to 0 or `false`. */
export interface WatchSpec extends KeySpan {
  /** The first revision to deliver, which may be in the future. 0 means from now on. */
  readonly startRevision?: number;
  /** Whether events include the key's previous value. */
  readonly prevKv?: boolean;
  readonly noPut?: boolean;
  readonly noDelete?: boolean;
  /** Whether to send progress notifications while there are no events. */
  readonly progress?: boolean;
  /**
   * Whether the watch ends with `CLUSTER_UNAVAILABLE` after a long time without a leader. Set it
   * for readers that can switch to another node.
   */
  readonly needsLeader?: boolean;
}

/**
 * - `events`: all matching events of one or more revisions, in order, up to `revision`. Their bytes
 *   are views into the store, as with `LocalNode.read`.
 * - `progress`: all events up to `revision` have been delivered, so a new watch can start after it
 *   without missing any.
 */
export type WatchMessage =
  | { readonly kind: "events"; readonly events: readonly KvEvent[]; readonly revision: number }
  | { readonly kind: "progress"; readonly revision: number };

/**
 * A watch on this node's applied state. It delivers every event exactly once, in order and in whole
 * revisions, or else ends with `WATCH_BUFFER_OVERFLOW` or `COMPACTED`. It can also end with
 * `CLOSED`, the node's failure, or its signal's abort reason.
 *
 * Read it with `for await`, or with `onReadable` and `take`. Leaving the loop closes the watch.
 */
export interface LocalWatch extends AsyncIterableIterator<WatchMessage> {
  /** The revision at which the watch started. All its events have later revisions. */
  readonly revision: number;
  /** Called asynchronously when `take` may have a new message. Must not throw. */
  onReadable: (() => void) | undefined;
  /**
   * Returns as many whole revisions as fit in `bytesMax`, but at least one, or `undefined` if none
   * is ready. A large revision takes a few event-loop iterations to become ready. Once the buffer
   * is empty, throws the error that ended the watch, if any.
   */
  take(bytesMax?: number): WatchMessage | undefined;
  /** Requests a `progress` message, which is delivered after all earlier events. */
  requestProgress(): void;
  /** Closes the watch and drops its unread events. Idempotent. */
  close(): void;
}
