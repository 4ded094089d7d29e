import { H2_CODE } from "../http2/frame-types.js";
import type { Http2Stream } from "../http2/http2-stream.js";
import { WINDOW_BYTES } from "../http2/windows.js";
import type { ServerConnection } from "./server-connection.js";

/** What connections are held to. */
export interface ConnectionLimits {
  readonly idlePingsMax: number;
  readonly slowRequestMs: number;
  readonly slowReaderMs: number;
  readonly connectionIdleMs: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
}

/** Counts the streams and connections that were closed for exceeding a limit. */
export interface ViolationCounters {
  slowRequests: number;
  slowReaders: number;
  pingFloods: number;
  unreadRequests?: number;
}

/** What is known of a connection from earlier looks. */
interface Seen {
  lookedMs: number;
  /** When a call was open last. */
  busyMs: number;
  pingedMs: number | undefined;
  pingsSinceMs: number;
  idlePings: number;
  answered: number;
  writtenBytes: number;
  movedMs: number;
}

const lookEveryMs = 1_000;
const pingWindowMs = 60_000;
/** A connection that carried less than this since a stream stopped moves nothing at all. */
const movingBytes = 64 * 1024;
/** While other streams move, one that does not gets this many times as long. */
const patience = 10;
/** Less than this is no part of a large message. */
const receiptBytesMin = 1_024;
/** What one connection may have sent that nobody reads: eight streams with a full window. */
const unreadOfConnectionBytesMax = 8 * WINDOW_BYTES;

/** Holds the connections of a port to their bounds, a few times a second. */
export class ConnectionMonitor {
  readonly #bounds: ConnectionLimits;
  readonly #metrics: ViolationCounters;
  readonly #seen = new WeakMap<ServerConnection, Seen>();
  readonly #lookEveryMs: number;

  constructor(bounds: ConnectionLimits, metrics: ViolationCounters) {
    this.#bounds = bounds;
    this.#metrics = metrics;
    this.#lookEveryMs = Math.min(lookEveryMs, bounds.slowReaderMs, bounds.slowRequestMs);
  }

  /** Returns whether there is more to do soon: a deadline to keep, or another receipt to give. */
  sweep(connections: Iterable<ServerConnection>): boolean {
    const nowMs = performance.now();
    let isUrgent = false;
    for (const connection of [...connections]) {
      connection.guard(() => {
        if (this.#tendOne(connection, nowMs)) isUrgent = true;
      });
    }
    return isUrgent;
  }

  #tendOne(connection: ServerConnection, nowMs: number): boolean {
    const seen = this.#seenOf(connection, nowMs);
    let isUrgent = connection.flushWindowUpdate(receiptBytesMin);
    for (const stream of [...connection.streams.values()]) {
      if (nowMs >= stream.deadlineMs) stream.listener?.expired();
      else if (stream.deadlineMs !== Number.POSITIVE_INFINITY) isUrgent = true;
    }
    this.#keepAlive(connection, seen, nowMs);
    if (nowMs - seen.lookedMs >= this.#lookEveryMs) {
      seen.lookedMs = nowMs;
      this.#look(connection, seen, nowMs);
    }
    return isUrgent;
  }

  #seenOf(connection: ServerConnection, nowMs: number): Seen {
    let seen = this.#seen.get(connection);
    if (seen === undefined) {
      const times = { lookedMs: nowMs, busyMs: nowMs, pingsSinceMs: nowMs, movedMs: nowMs };
      seen = { ...times, pingedMs: undefined, idlePings: 0, answered: 0, writtenBytes: 0 };
      this.#seen.set(connection, seen);
    }
    return seen;
  }

  /** Asks whether the other end is there, and lets go of connections without calls. */
  #keepAlive(connection: ServerConnection, seen: Seen, nowMs: number): void {
    const { connectionIdleMs, keepaliveIntervalMs, keepaliveTimeoutMs } = this.#bounds;
    if (!connection.settingsAcked) return;
    if (connection.streams.size > 0) seen.busyMs = nowMs;
    if (nowMs - seen.busyMs >= connectionIdleMs) return connection.drain();
    if (seen.pingedMs !== undefined && connection.heardMs >= seen.pingedMs)
      seen.pingedMs = undefined;
    if (seen.pingedMs !== undefined) {
      if (nowMs - seen.pingedMs >= keepaliveTimeoutMs) connection.destroy();
    } else if (nowMs - connection.heardMs >= keepaliveIntervalMs) {
      seen.pingedMs = nowMs;
      connection.ping();
    }
  }

  #look(connection: ServerConnection, seen: Seen, nowMs: number): void {
    const { slowRequestMs, idlePingsMax } = this.#bounds;
    const written = connection.socket.bytesWritten;
    if (written - seen.writtenBytes >= movingBytes) {
      seen.writtenBytes = written;
      seen.movedMs = nowMs;
    }
    let unreadBytes = 0;
    for (const stream of [...connection.streams.values()]) {
      unreadBytes += stream.unreadBytes;
      if (stream.mustComplete && !stream.isReceived && nowMs - stream.openedMs >= slowRequestMs) {
        // Nothing was done yet.
        this.#metrics.slowRequests += 1;
        stream.reset(H2_CODE.enhanceYourCalm);
      } else if (this.#isReaderSlow(stream, seen, nowMs)) {
        // What became of the call its caller cannot know.
        this.#metrics.slowReaders += 1;
        stream.reset(H2_CODE.cancel);
      }
    }
    if (this.#idlePings(connection, seen, nowMs) > idlePingsMax) {
      this.#metrics.pingFloods += 1;
      connection.end(H2_CODE.enhanceYourCalm, "too_many_pings");
    } else if (unreadBytes > unreadOfConnectionBytesMax) {
      this.#metrics.unreadRequests = (this.#metrics.unreadRequests ?? 0) + 1;
      connection.end(H2_CODE.enhanceYourCalm, "too_much_unread");
    }
  }

  #isReaderSlow(stream: Http2Stream, seen: Seen, nowMs: number): boolean {
    const { slowReaderMs } = this.#bounds;
    if (stream.unsentBytes === 0) return false;
    const connectionStoodMs = nowMs - Math.max(seen.movedMs, stream.movedMs);
    return connectionStoodMs >= slowReaderMs || nowMs - stream.movedMs >= patience * slowReaderMs;
  }

  /** Only of a connection that was told nothing but answers to its pings: others measure by them. */
  #idlePings(connection: ServerConnection, seen: Seen, nowMs: number): number {
    if (nowMs - seen.pingsSinceMs >= pingWindowMs) {
      seen.pingsSinceMs = nowMs;
      seen.idlePings = 0;
    }
    if (connection.answered === seen.answered) seen.idlePings += connection.pings;
    seen.answered = connection.answered;
    connection.pings = 0;
    return seen.idlePings;
  }
}
