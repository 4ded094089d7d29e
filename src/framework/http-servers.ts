import { subscribe } from "node:diagnostics_channel";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { sleep } from "../base/timing/sleep.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import type { AppCleanup } from "./app-cleanup.ts";
import { DrainingServer } from "./draining-server.ts";
import { processWide } from "./process-wide.ts";
import { RuntimeServers } from "./runtime-servers.ts";

interface Exchange {
  readonly server: Server;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/** The exchanges of a server whose responses have not ended. */
type Requests = Set<Exchange>;

const pollMs = 20;

/** The process's HTTP servers. Frameworks do not hand them out, so diagnostics channels reveal them. */
export class HttpServers {
  readonly #known = new Map<Server, Requests>();
  /** The known servers in the order of their first requests. */
  readonly #served = new Set<Server>();
  readonly #draining = new Map<Server, DrainingServer>();
  readonly #ofRuntime = new RuntimeServers();
  #isStopping = false;

  static ofProcess(): HttpServers {
    return processWide("http-servers", () => new HttpServers());
  }

  private constructor() {
    subscribe("tracing:net.server.listen:asyncEnd", (message) => {
      this.#add((message as Exchange).server);
    });
    subscribe("http.server.request.start", (message) => {
      const exchange = message as Exchange;
      const { server, response } = exchange;
      const requests = this.#add(server);
      if (requests === undefined) return;
      this.#served.add(server);
      // Otherwise a busy keep-alive connection would never end.
      if (this.#isStopping) response.shouldKeepAlive = false;
      requests.add(exchange);
      response.on("close", () => requests.delete(exchange));
    });
    subscribe("http.server.response.finish", (message) => {
      const { server } = message as Exchange;
      if (this.#add(server) === undefined) return;
      this.#served.add(server);
      if (this.#isStopping && !server.listening)
        nodeClock.defer(() => server.closeIdleConnections());
    });
  }

  /** The engine's own servers are never added, because they are handed their connections. */
  #add(server: Server): Requests | undefined {
    // An HTTP/2 server that also accepts HTTP/1 may lack the methods that end connections.
    if (
      !this.#known.has(server) &&
      typeof server.closeAllConnections === "function" &&
      server.listening
    ) {
      this.#known.set(server, new Set());
      server.once("close", () => {
        this.#known.delete(server);
        this.#served.delete(server);
      });
    }
    return this.#known.get(server);
  }

  /** The origin of the server that has had the first request, if it has a TCP port. */
  get firstOrigin(): string | undefined {
    const [server] = this.#served;
    const bound = server?.address();
    if (!bound || typeof bound === "string") return undefined;
    const host = bound.address.replace(/^(?:::|0\.0\.0\.0)$/, "localhost");
    return `http://${host.includes(":") ? `[${host}]` : host}:${bound.port}`;
  }

  /** Ends each connection after its current request. */
  endKeepAlive(): void {
    this.#isStopping = true;
  }

  /** Stops accepting connections, and resolves when the open requests have ended. */
  async drain(): Promise<void> {
    const ends = [...this.#known].map(([server, requests]) => this.#drainOne(server, requests));
    await Promise.all([...ends, this.#ofRuntime.drain()]);
  }

  async #drainOne(server: Server, requests: Requests): Promise<void> {
    const draining = this.#draining.get(server) ?? new DrainingServer(server);
    this.#draining.set(server, draining);
    if (server.listenerCount("upgrade") === 0) return await draining.drained;
    // A WebSocket stays open until the application's cleanup closes it.
    while (requests.size > 0) await sleep(nodeClock, pollMs, { ref: false });
  }

  /** Whether requests are open, and all of them are event streams. */
  get hasOnlyStreams(): boolean {
    const open = [...this.#known.values()].flatMap((requests) => [...requests]);
    return open.length > 0 && open.every(isEventStream);
  }

  /** Resolves once `hasOnlyStreams` is true, or the signal has aborted. */
  async untilOnlyStreams(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !this.hasOnlyStreams) await sleep(nodeClock, pollMs, { ref: false });
  }

  disconnect(): void {
    for (const server of this.#known.keys()) server.closeAllConnections();
    this.#ofRuntime.disconnect();
  }

  /** Lets the application close its servers. The returned function does so for those it has left. */
  release(cleanup: AppCleanup): () => void {
    for (const server of this.#draining.values()) server.release(cleanup);
    return () => {
      for (const server of this.#draining.values()) server.emitHeldEvent();
    };
  }
}

function isEventStream({ request, response }: Exchange): boolean {
  if (!response.headersSent || response.writableEnded) return false;
  // Headers that were passed to `writeHead` cannot be read back.
  const type = response.getHeader("content-type");
  if (type !== undefined) return String(type).startsWith("text/event-stream");
  return (
    response.chunkedEncoding && /text\/event-stream|^\*\/\*$/.test(request.headers.accept ?? "*/*")
  );
}
