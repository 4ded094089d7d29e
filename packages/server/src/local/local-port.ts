import { createServer, type Socket } from "node:net";
import { PROGRAM } from "@d-engine/node";
import type { LocalSystem } from "@d-engine/storage";
import { type ServingOptions, serveNode } from "../wire/grpc-server.js";
import type { NodePorts } from "../wire/node-ports.js";
import { HostSocket } from "./host-socket.js";

export interface LocalPortOptions extends Omit<ServingOptions, "callers" | "security" | "limits"> {
  readonly ports: NodePorts;
  /** That of a data directory whose lock this process has. */
  readonly lockDirectory: string;
  readonly system: LocalSystem;
  /** Called before a new connection is served. */
  readonly onConnection: () => void;
  /** A process has gone away, or has merely closed its connection. */
  readonly onGone: () => void;
}

/**
 * Serves a node to the other processes of its machine, over a socket in the data directory. Who may open
 * the directory may connect, and is nobody else than the program itself. It keeps no process alive, and
 * costs next to nothing until somebody connects.
 */
export class LocalPort {
  readonly #options: LocalPortOptions;
  readonly #server = createServer((socket) => this.#accept(socket));
  #socket: HostSocket | undefined;
  #listening: Promise<void> | undefined;
  #served: ReturnType<typeof serveNode> | undefined;
  #connections = 0;
  #closed: Promise<void> | undefined;

  constructor(options: LocalPortOptions) {
    this.#options = options;
    // Failures to listen are reported by `listen`.
    this.#server.once("listening", () =>
      this.#server.on("error", options.ports.events.acceptFailure),
    );
  }

  /**
   * Creates the socket, or restores it if it was deleted. Rejects with the system's error, or with
   * `INVALID_REQUEST` where there can be no socket.
   */
  listen(): Promise<void> {
    if (this.#closed !== undefined) return Promise.resolve();
    this.#listening ??= this.#listen().finally(() => {
      this.#listening = undefined;
    });
    return this.#listening;
  }

  async #listen(): Promise<void> {
    const { lockDirectory, system } = this.#options;
    if (this.#socket !== undefined) await this.#socket.restore();
    else this.#socket = await HostSocket.open(lockDirectory, this.#server, system);
  }

  /**
   * Takes no more calls, and lets those under way finish. Idempotent; never rejects. While this process
   * has the directory's lock nothing of the port stays there: the name cannot be another's yet.
   */
  close(isLocked: boolean): Promise<void> {
    this.#closed ??= this.#close(isLocked);
    return this.#closed;
  }

  async #close(isLocked: boolean): Promise<void> {
    // Its failure is reported to the caller of `listen`.
    await this.#listening?.catch(() => undefined);
    if (isLocked) await this.#socket?.removeName();
    // The server first stops listening, and resolves when its connections are gone.
    const stopped = this.#socket?.close();
    await this.#served?.close();
    await stopped;
  }

  #accept(socket: Socket): void {
    socket.unref();
    this.#options.onConnection();
    this.#connections += 1;
    // Sockets of this kind have no address, by which connections are told apart.
    Object.defineProperty(socket, "remoteAddress", { value: "local" });
    Object.defineProperty(socket, "remotePort", { value: this.#connections });
    socket.once("close", this.#options.onGone);
    this.#served ??= this.#serve();
    this.#served.server.take(socket);
  }

  #serve(): ReturnType<typeof serveNode> {
    const { ports } = this.#options;
    const options: ServingOptions = {
      ...this.#options,
      ports: { ...ports, clients: ports.guests },
      callers: { of: () => PROGRAM },
    };
    return serveNode(options, (authority) => authority);
  }
}
