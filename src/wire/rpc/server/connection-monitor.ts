import { realTime } from "../../../base/timing/real-time.ts";
import { H2_CODE } from "../http2/frame-types.ts";
import type { Http2Stream } from "../http2/http2-stream.ts";
import { WINDOW_BYTES } from "../http2/windows.ts";
import type { ServerConnection } from "./server-connection.ts";

/** The timeouts and limits enforced on each connection. */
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

/** Per-connection state kept between sweeps. */
interface MonitorState {
  checkedMs: number;
  /** When the connection last had an open stream. */
  busyMs: number;
  pingedMs: number | undefined;
  pingsSinceMs: number;
  idlePings: number;
  answered: number;
  writtenBytes: number;
  movedMs: number;
}

const checkIntervalMs = 1_000;
const pingWindowMs = 60_000;
/** A connection counts as making progress each time it writes this many bytes. */
const movingBytes = 64 * 1024;
/** Timeout multiplier for a stalled stream while other streams are making progress. */
const stalledStreamFactor = 10;
/** Fewer unacknowledged bytes than this do not indicate a large message. */
const windowUpdateBytesMin = 1_024;
/** Maximum unread data per connection: eight full stream windows. */
const unreadOfConnectionBytesMax = 8 * WINDOW_BYTES;

/** Enforces the limits on a server's connections, several times a second. */
export class ConnectionMonitor {
  readonly #limits: ConnectionLimits;
  readonly #metrics: ViolationCounters;
  readonly #states = new WeakMap<ServerConnection, MonitorState>();
  readonly #checkIntervalMs: number;

  constructor(bounds: ConnectionLimits, metrics: ViolationCounters) {
    this.#limits = bounds;
    this.#metrics = metrics;
    this.#checkIntervalMs = Math.min(checkIntervalMs, bounds.slowReaderMs, bounds.slowRequestMs);
  }

  /** Checks all connections. Returns true if a deadline or WINDOW_UPDATE is due soon. */
  sweep(connections: Iterable<ServerConnection>): boolean {
    const nowMs = realTime.nowMs();
    let isUrgent = false;
    for (const connection of [...connections]) {
      connection.guard(() => {
        if (this.#sweepOne(connection, nowMs)) isUrgent = true;
      });
    }
    return isUrgent;
  }

  #sweepOne(connection: ServerConnection, nowMs: number): boolean {
    const seen = this.#stateOf(connection, nowMs);
    let isUrgent = connection.flushWindowUpdate(windowUpdateBytesMin);
    for (const stream of [...connection.streams.values()]) {
      if (nowMs >= stream.deadlineMs) stream.listener?.expired();
      else if (stream.deadlineMs !== Number.POSITIVE_INFINITY) isUrgent = true;
    }
    this.#keepAlive(connection, seen, nowMs);
    if (nowMs - seen.checkedMs >= this.#checkIntervalMs) {
      seen.checkedMs = nowMs;
      this.#checkLimits(connection, seen, nowMs);
    }
    return isUrgent;
  }

  #stateOf(connection: ServerConnection, nowMs: number): MonitorState {
    let seen = this.#states.get(connection);
    if (seen === undefined) {
      const times = { checkedMs: nowMs, busyMs: nowMs, pingsSinceMs: nowMs, movedMs: nowMs };
      seen = { ...times, pingedMs: undefined, idlePings: 0, answered: 0, writtenBytes: 0 };
      this.#states.set(connection, seen);
    }
    return seen;
  }

  /** Pings a silent peer, and closes dead or idle connections. */
  #keepAlive(connection: ServerConnection, seen: MonitorState, nowMs: number): void {
    const { connectionIdleMs, keepaliveIntervalMs, keepaliveTimeoutMs } = this.#limits;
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

  #checkLimits(connection: ServerConnection, seen: MonitorState, nowMs: number): void {
    const { slowRequestMs, idlePingsMax } = this.#limits;
    const written = connection.socket.bytesWritten;
    if (written - seen.writtenBytes >= movingBytes) {
      seen.writtenBytes = written;
      seen.movedMs = nowMs;
    }
    let unreadBytes = 0;
    for (const stream of [...connection.streams.values()]) {
      unreadBytes += stream.unreadBytes;
      if (stream.mustComplete && !stream.isReceived && nowMs - stream.openedMs >= slowRequestMs) {
        // The request is incomplete, so it had no effect.
        this.#metrics.slowRequests += 1;
        stream.reset(H2_CODE.enhanceYourCalm);
      } else if (this.#isReaderSlow(stream, seen, nowMs)) {
        // The call may have been executed, so its outcome is unknown to the client.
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

  #isReaderSlow(stream: Http2Stream, seen: MonitorState, nowMs: number): boolean {
    const { slowReaderMs } = this.#limits;
    if (stream.unsentBytes === 0) return false;
    const connectionStoodMs = nowMs - Math.max(seen.movedMs, stream.movedMs);
    return (
      connectionStoodMs >= slowReaderMs ||
      nowMs - stream.movedMs >= stalledStreamFactor * slowReaderMs
    );
  }

  /** Counts pings only while no DATA flows, because active clients ping to measure bandwidth. */
  #idlePings(connection: ServerConnection, seen: MonitorState, nowMs: number): number {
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
