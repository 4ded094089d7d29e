import { CONNECT_DEFAULTS } from "../../../client/connections/connect-options.ts";

/** Limits on requests and open streams. The driver limits pending reads and writes separately. */
export interface StreamLimits {
  /** Maximum size of a request. */
  readonly requestBytesMax: number;
  /** Maximum size of the keys and values in one response. */
  readonly answerBytesMax: number;
  /** Maximum number of keys in one read. */
  readonly readKeysMax: number;
  /** Maximum number of open health and membership streams. Further streams get `RATE_LIMITED`. */
  readonly streamsMax: number;
  /** Maximum number of open operation streams (sessions). More are rejected with `RATE_LIMITED`. */
  readonly sessionsMax: number;
  /** Maximum number of pending operations per operation stream. Exceeding it ends the stream. */
  readonly sessionOperationsMax: number;
  /** Maximum size of the pending operations per operation stream. Exceeding it ends the stream. */
  readonly sessionBytesMax: number;
  /** The node stops reading from an operation stream once this many response bytes are unsent. */
  readonly sessionUnsentBytesMax: number;
  /**
   * The node defers further reads on an operation stream once this many response bytes are unread.
   */
  readonly sessionAnswerBytesMax: number;
  /**
   * Maximum unread response bytes across all callers. Above this limit, stalled calls are ended.
   */
  readonly unreadBytesMax: number;
  /** Maximum number of concurrent scans per operation stream. More are queued. */
  readonly sessionScansMax: number;
  /** Maximum number of open watch streams. More are rejected with `RATE_LIMITED`. */
  readonly watchStreamsMax: number;
  /** Maximum number of watches per connection, across all its streams. */
  readonly watchesPerConnectionMax: number;
  /** A watch stream pauses at this many unsent bytes, leaving events in the watch buffers. */
  readonly watchUnsentBytesMax: number;
}

/**
 * How long the leader holds the call of an idle worker or subscriber on another machine. A pending call
 * costs pings, and delays the drain of its connection.
 */
export const REMOTE_WAIT_MS = 1_000;

export const STREAM_DEFAULTS: StreamLimits = Object.freeze({
  requestBytesMax: 4 * 1024 * 1024,
  // Matches the client's default limit.
  answerBytesMax: CONNECT_DEFAULTS.answerBytesMax,
  readKeysMax: 10_000,
  streamsMax: 1_024,
  sessionsMax: 1_024,
  sessionOperationsMax: 4_096,
  sessionBytesMax: 16 * 1024 * 1024,
  sessionUnsentBytesMax: 2 * 1024 * 1024,
  sessionAnswerBytesMax: 8 * 1024 * 1024,
  unreadBytesMax: 512 * 1024 * 1024,
  sessionScansMax: 4,
  watchStreamsMax: 20_000,
  watchesPerConnectionMax: 10_000,
  watchUnsentBytesMax: 256 * 1024,
});
