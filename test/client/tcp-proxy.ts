import { createServer, connect as dial, type Server, type Socket } from "node:net";
import { freePort } from "../../tools/harness/index.ts";

/** A TCP proxy that injects network faults between a client and a node. */
export class TcpProxy implements AsyncDisposable {
  readonly address: string;
  /** Called with the total number of bytes forwarded to the node. */
  onForward: ((bytes: number) => void) | undefined;
  /** Delay before connecting to the node. */
  acceptDelayMs = 0;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #silent = new WeakSet<Socket>();
  #forwarded = 0;

  private constructor(server: Server, address: string) {
    this.#server = server;
    this.address = address;
  }

  static async start(target: string): Promise<TcpProxy> {
    const [host = "", port] = target.split(":");
    const server = createServer();
    const address = `127.0.0.1:${await freePort()}`;
    const proxy = new TcpProxy(server, address);
    server.on("connection", (client) => {
      const join = (): void => proxy.#join(client, dial(Number(port), host));
      if (proxy.acceptDelayMs === 0) join();
      else setTimeout(join, proxy.acceptDelayMs);
    });
    await new Promise<void>((resolve) => {
      server.listen(Number(address.split(":")[1]), "127.0.0.1", resolve);
    });
    return proxy;
  }

  /** Silently drops all further traffic on the current connections. */
  silence(): void {
    for (const socket of this.#sockets) this.#silent.add(socket);
  }

  /** Resets all connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.resetAndDestroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cut();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #join(client: Socket, node: Socket): void {
    for (const [from, to] of [
      [client, node],
      [node, client],
    ] as const) {
      this.#sockets.add(from);
      from.on("data", (bytes) => {
        if (this.#silent.has(from)) return;
        to.write(bytes);
        if (from !== client) return;
        this.#forwarded += bytes.length;
        this.onForward?.(this.#forwarded);
      });
      // `cut` causes reset errors, which are expected.
      from.on("error", () => undefined);
      from.on("close", () => {
        this.#sockets.delete(from);
        to.destroy();
      });
    }
  }
}
