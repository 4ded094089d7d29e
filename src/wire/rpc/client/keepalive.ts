import { realTime } from "../../../base/timing/real-time.ts";
import type { ClientConnection } from "./client-connection.ts";

/** Keepalive and idle settings for a connection. @internal */
export interface KeepaliveOptions {
  /** Send a PING after this long without traffic while calls are open. */
  readonly keepaliveMs: number;
  /** Close the connection if there is no response to the PING within this time. */
  readonly keepaliveTimeoutMs: number;
  /** Close the connection after this long without calls. @defaultValue never */
  readonly idleMs?: number | undefined;
}

/** Detects dead peers and closes idle connections. */
export class Keepalive {
  readonly #connection: ClientConnection;
  readonly #options: KeepaliveOptions;
  #pingedMs: number | undefined;
  #busyMs = realTime.nowMs();

  constructor(connection: ClientConnection, options: KeepaliveOptions) {
    this.#connection = connection;
    this.#options = options;
    const { keepaliveMs, keepaliveTimeoutMs, idleMs = keepaliveMs } = options;
    const everyMs = Math.min(keepaliveMs, keepaliveTimeoutMs, idleMs);
    const timer = realTime.setInterval(() => this.#check(), everyMs).unref();
    connection.socket.once("close", () => realTime.clearInterval(timer));
  }

  #check(): void {
    const nowMs = realTime.nowMs();
    const { keepaliveMs, keepaliveTimeoutMs, idleMs } = this.#options;
    const connection = this.#connection;
    if (connection.streams.size > 0) this.#busyMs = nowMs;
    else if (idleMs !== undefined && nowMs - this.#busyMs >= idleMs) return connection.leave();
    const asked = this.#pingedMs;
    if (asked !== undefined && connection.heardMs >= asked) this.#pingedMs = undefined;
    else if (asked !== undefined && nowMs - asked >= keepaliveTimeoutMs) connection.destroy();
    // Use half the interval, because a check may occur just before the full interval elapses.
    const isSilent = nowMs - connection.heardMs >= keepaliveMs / 2;
    if (this.#pingedMs !== undefined || connection.streams.size === 0 || !isSilent) return;
    this.#pingedMs = nowMs;
    connection.ping();
  }
}
