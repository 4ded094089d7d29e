import { createServer, type Server } from "node:http";
import type { Socket } from "node:net";
import type { Timer } from "../../../../base/ports/clock.ts";
import { realTime } from "../../../../base/timing/real-time.ts";
import { nodeClock } from "../../../../store/storage/node/node-clock.ts";
import { PLAIN_TEXT, tooLarge } from "../http-exchange.ts";
import { Http1Connection, type Http1ConnectionSetup } from "./http1-connection.ts";

export interface Http1ServerSetup extends Http1ConnectionSetup {
  readonly requestBytesMax: number;
  readonly headerBytesMax: number;
  readonly keepaliveIntervalMs: number;
}

const sweepEveryMs = 1_000;

/** Serves HTTP/1.1 within the node's limits, on connections that a port has accepted. */
export class Http1Server {
  readonly #setup: Http1ServerSetup;
  readonly #parser: Server;
  readonly #connections = new Map<string, Http1Connection>();
  #timer: Timer | undefined;
  #onEmpty: (() => void) | undefined;

  constructor(setup: Http1ServerSetup) {
    const { handle, requestBytesMax, headerBytesMax } = setup;
    this.#setup = {
      ...setup,
      handle: (request, response, connection) => {
        const length = Number(request.headers["content-length"] ?? 0);
        if (length <= requestBytesMax) return handle(request, response, connection);
        response.writeHead(413, { "content-type": PLAIN_TEXT });
        response.end(`${tooLarge(requestBytesMax)}\n`);
      },
    };
    // This server never listens, so its own timeouts are not enforced. The keep-alive timeout is
    // only advertised to clients.
    const options = { maxHeaderSize: headerBytesMax, keepAliveTimeout: setup.connectionIdleMs };
    this.#parser = createServer(options, (request, response) => {
      (request.socket as unknown as Http1Connection).opened(request, response);
    });
  }

  serve(socket: Socket): void {
    // HTTP/1.1 has no ping. Without TCP keepalive, a watch could outlive a dead client.
    socket.setKeepAlive(true, this.#setup.keepaliveIntervalMs);
    const connection = new Http1Connection(socket, this.#setup);
    this.#connections.set(connection.name, connection);
    connection.once("close", () => {
      if (this.#connections.get(connection.name) !== connection) return;
      this.#connections.delete(connection.name);
      if (this.#connections.size === 0) this.#onEmpty?.();
    });
    this.#parser.emit("connection", connection);
    connection.on("data", () => connection.parsed());
    this.#sweepLater();
  }

  has(connection: string): boolean {
    return this.#connections.has(connection);
  }

  unsentBytes(connection: string): number {
    return this.#connections.get(connection)?.writableLength ?? 0;
  }

  get isEmpty(): boolean {
    return this.#connections.size === 0;
  }

  /** Closes each connection after its current response, and calls `onEmpty` after the last. */
  drain(onEmpty?: () => void): void {
    this.#onEmpty = onEmpty;
    for (const connection of this.#connections.values()) connection.drain();
  }

  destroy(): void {
    for (const connection of this.#connections.values()) connection.destroy();
  }

  #sweepLater(): void {
    const { handshakeTimeoutMs, slowReaderMs, slowRequestMs, connectionIdleMs } = this.#setup;
    const limitsMs = [handshakeTimeoutMs, slowReaderMs, slowRequestMs, connectionIdleMs];
    this.#timer ??= nodeClock.setTimer(Math.min(sweepEveryMs, ...limitsMs), () => {
      this.#timer = undefined;
      const nowMs = realTime.nowMs();
      for (const connection of this.#connections.values()) connection.sweep(nowMs);
      if (this.#connections.size > 0) this.#sweepLater();
    });
  }
}
