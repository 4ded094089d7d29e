import type { Server, Socket } from "node:net";
import type { LocalSystem } from "../../../store/storage/node/local-system.ts";
import { PROGRAM } from "../../node/kv-node/caller.ts";
import type { BugListener } from "../../node/streams/served-call.ts";
import type { ControlPort } from "../control/control-calls.ts";
import { controlService } from "../control/control-service.ts";
import { type ServingOptions, serveNode } from "../services/grpc-server.ts";
import type { NodePorts } from "../wire/node-ports.ts";
import { FramePort } from "./frames/frame-port.ts";
import { HostSocket } from "./host-socket.ts";

export interface LocalPortOptions extends Omit<ServingOptions, "callers" | "security" | "limits"> {
  readonly ports: NodePorts;
  readonly onBug: BugListener;
  /** The lock directory of a data directory that this process has locked. */
  readonly lockDirectory: string;
  readonly system: LocalSystem;
  readonly control?: ControlPort | undefined;
  /** Called when a guest process's connection closes, whether or not the process has exited. */
  readonly onGone: () => void;
}

/** How long `close` waits for calls in flight. */
const drainTimeoutMs = 5_000;
/**
 * A member's call that takes longer is waiting for a leader, and its guest repeats it at the next host.
 * Meanwhile the closing member could be elected, and would hold up the whole cluster.
 */
const memberDrainTimeoutMs = 1_000;

/**
 * Serves a node to other processes on this machine over a Unix socket in the data directory. Any
 * process that can open the directory may connect, with the embedding program's rights. The
 * listener does not keep the process alive. A connection carries either frames or gRPC, and each is
 * set up on first use.
 */
export class LocalPort {
  readonly #options: LocalPortOptions;
  readonly #server: Server;
  #socket: HostSocket | undefined;
  #listening: Promise<void> | undefined;
  #served: ReturnType<typeof serveNode> | undefined;
  #frames: FramePort | undefined;
  #connections = 0;
  #closed: Promise<void> | undefined;

  constructor(options: LocalPortOptions) {
    this.#options = options;
    this.#server = options.system.net.createServer((socket) => this.#accept(socket));
    // `listen()` reports listen errors itself.
    this.#server.once("listening", () =>
      this.#server.on("error", options.ports.events.acceptFailure),
    );
  }

  /**
   * Creates the socket, or restores it if it was deleted. Rejects with the OS error, or with
   * `INVALID_REQUEST` if the location cannot hold a socket.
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
   * Stops accepting calls and drains those in flight. Idempotent; never rejects. If this process
   * still holds the directory lock, also removes the socket, since no other host can own that path
   * yet.
   */
  close(isLocked: boolean): Promise<void> {
    this.#closed ??= this.#close(isLocked);
    return this.#closed;
  }

  async #close(isLocked: boolean): Promise<void> {
    // A listen error has already been reported to the caller of `listen`.
    await this.#listening?.catch(() => undefined);
    if (isLocked) await this.#socket?.removeName();
    // The server stops listening now, and resolves once its connections have closed.
    const stopped = this.#socket?.close();
    await Promise.all([this.#frames?.close(this.#drainTimeoutMs), this.#served?.close()]);
    await stopped;
  }

  get #drainTimeoutMs(): number {
    const { members } = this.#options.node.status().configuration;
    return members.length > 1 ? memberDrainTimeoutMs : drainTimeoutMs;
  }

  #accept(socket: Socket): void {
    socket.unref();
    this.#connections += 1;
    // Connections are keyed by remote address, which Unix sockets lack, so make one up.
    Object.defineProperty(socket, "remoteAddress", { value: "local" });
    Object.defineProperty(socket, "remotePort", { value: this.#connections });
    socket.once("close", this.#options.onGone);
    this.#frames ??= new FramePort({
      ...this.#options,
      onOther: (other) => this.#serveGrpc(other),
    });
    if (this.#options.ports.guests.admit(socket)) this.#frames.take(socket);
    else socket.destroy();
  }

  #serveGrpc(socket: Socket): void {
    this.#served ??= this.#serve();
    this.#served.server.take(socket, true);
  }

  #serve(): ReturnType<typeof serveNode> {
    const { ports, control } = this.#options;
    const options: ServingOptions = {
      ...this.#options,
      ports: { ...ports, clients: ports.guests },
      drainTimeoutMs: this.#drainTimeoutMs,
      callers: { of: () => PROGRAM },
      // One connection carries all of a process's clients, so only the node's own limits apply.
      limits: { watchesPerConnectionMax: Number.POSITIVE_INFINITY },
      ...(control && { other: () => ({ services: [controlService(control)] }) }),
    };
    return serveNode(options, (authority) => authority);
  }
}
