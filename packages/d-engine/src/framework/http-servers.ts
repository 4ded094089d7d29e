import { subscribe } from "node:diagnostics_channel";
import type { Server, ServerResponse } from "node:http";
import { nodeClock } from "@d-engine/server";
import { processWide } from "./process-wide.js";

interface Exchange {
  readonly server: Server;
  readonly response: ServerResponse;
}

/** The process's HTTP servers that have had a request. A framework does not hand out its server. */
export class HttpServers {
  /** Each promise resolves when its server has closed and has no connection left. */
  readonly #open = new Map<Server, Promise<void>>();
  #isStopping = false;

  static ofProcess(): HttpServers {
    return processWide("http-servers", () => new HttpServers());
  }

  private constructor() {
    subscribe("http.server.request.start", (message) => {
      const { server, response } = message as Exchange;
      this.#add(server);
      // Otherwise a busy keep-alive connection would never end.
      if (this.#isStopping && this.#open.has(server)) response.shouldKeepAlive = false;
    });
    subscribe("http.server.response.finish", (message) => {
      const { server } = message as Exchange;
      this.#add(server);
      if (this.#isStopping && !server.listening && this.#open.has(server))
        nodeClock.defer(() => server.closeIdleConnections());
    });
  }

  /** The engine's own servers are never added, because they are handed their connections. */
  #add(server: Server): void {
    if (this.#open.has(server) || !server.listening) return;
    // An HTTP/2 server that also accepts HTTP/1 may lack the methods that end connections.
    if (typeof server.closeAllConnections !== "function") return;
    const closed = new Promise((resolve) => server.once("close", resolve));
    this.#open.set(
      server,
      closed.then(() => void this.#open.delete(server)),
    );
  }

  /** The origin of the server that has had the first request, if it has a TCP port. */
  get firstOrigin(): string | undefined {
    const [server] = this.#open.keys();
    const bound = server?.address();
    if (!bound || typeof bound === "string") return undefined;
    const host = bound.address.replace(/^(?:::|0\.0\.0\.0)$/, "localhost");
    return `http://${host.includes(":") ? `[${host}]` : host}:${bound.port}`;
  }

  /** Ends each connection after its current request. Resolves when the first server has closed. */
  async endKeepAlive(): Promise<void> {
    this.#isStopping = true;
    if (this.#open.size > 0) await Promise.race(this.#open.values());
  }

  /** Stops accepting connections, and resolves when the open ones have ended. */
  async close(): Promise<void> {
    for (const server of this.#open.keys()) if (server.listening) server.close();
    await Promise.all(this.#open.values());
  }

  disconnect(): void {
    for (const server of this.#open.keys()) server.closeAllConnections();
  }
}
