import { sleep } from "../base/timing/sleep.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";

/** A server of `Bun.serve` or `Deno.serve`. */
interface RuntimeServer {
  readonly stop?: (closesConnections?: boolean) => Promise<void>;
  readonly pendingRequests?: number;
  readonly pendingWebSockets?: number;
  readonly shutdown?: () => Promise<void>;
}

const pollMs = 20;

/**
 * The servers of `Bun.serve` and `Deno.serve`. Neither runtime lists them or reports their requests, so
 * both functions are wrapped. Stopping such a server twice is harmless.
 */
export class RuntimeServers {
  readonly #servers = new Set<RuntimeServer>();

  constructor() {
    for (const name of ["Bun", "Deno"]) {
      const runtime: { serve?: unknown } | undefined = Reflect.get(globalThis, name);
      if (typeof runtime?.serve !== "function") continue;
      runtime.serve = new Proxy(runtime.serve, {
        apply: (serve, self, args) => {
          const server: RuntimeServer = Reflect.apply(serve, self, args);
          this.#servers.add(server);
          return server;
        },
      });
    }
  }

  /** Stops accepting connections, and resolves when the open requests have ended. */
  async drain(): Promise<void> {
    await Promise.all([...this.#servers].map(drain));
  }

  /** Ends the open requests. Deno cannot, so they end with the process. */
  disconnect(): void {
    for (const server of this.#servers) void server.stop?.(true);
  }
}

async function drain(server: RuntimeServer): Promise<void> {
  const stopped = server.stop?.() ?? server.shutdown?.();
  // Bun would also wait for WebSockets, which the application's cleanup closes.
  if (!server.pendingWebSockets) return await stopped;
  while (server.pendingRequests) await sleep(nodeClock, pollMs);
}
