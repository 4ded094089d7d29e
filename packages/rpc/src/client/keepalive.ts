import type { ClientConnection } from "./client-connection.js";

/**
 * How a connection is looked after.
 * @internal
 */
export interface KeepaliveOptions {
  /** While there are calls, the node is asked for a sign of life after this time without one. */
  readonly keepaliveMs: number;
  /** Without an answer to that, the connection is broken. */
  readonly keepaliveTimeoutMs: number;
  /** Without calls it is closed after this. @defaultValue it stays */
  readonly idleMs?: number | undefined;
}

/** Finds out that a node is gone without a word, and lets go of connections that nobody uses. */
export class Keepalive {
  readonly #connection: ClientConnection;
  readonly #options: KeepaliveOptions;
  #askedMs: number | undefined;
  #busyMs = performance.now();

  constructor(connection: ClientConnection, options: KeepaliveOptions) {
    this.#connection = connection;
    this.#options = options;
    const { keepaliveMs, keepaliveTimeoutMs, idleMs = keepaliveMs } = options;
    const everyMs = Math.min(keepaliveMs, keepaliveTimeoutMs, idleMs);
    const timer = setInterval(() => this.#look(), everyMs).unref();
    connection.socket.once("close", () => clearInterval(timer));
  }

  #look(): void {
    const nowMs = performance.now();
    const { keepaliveMs, keepaliveTimeoutMs, idleMs } = this.#options;
    const connection = this.#connection;
    if (connection.streams.size > 0) this.#busyMs = nowMs;
    else if (idleMs !== undefined && nowMs - this.#busyMs >= idleMs) return connection.leave();
    const asked = this.#askedMs;
    if (asked !== undefined && connection.heardMs >= asked) this.#askedMs = undefined;
    else if (asked !== undefined && nowMs - asked >= keepaliveTimeoutMs) connection.destroy();
    // Half the time, as the looks may fall right before it.
    const isSilent = nowMs - connection.heardMs >= keepaliveMs / 2;
    if (this.#askedMs !== undefined || connection.streams.size === 0 || !isSilent) return;
    this.#askedMs = nowMs;
    connection.ping();
  }
}
