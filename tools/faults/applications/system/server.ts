import { EventEmitter } from "node:events";
import net from "node:net";
import { Handle } from "./handle.ts";
import { addressOf } from "./network.ts";
import { type OnRead, SimulatedSocket } from "./socket.ts";
import { partial, systemError } from "./system-error.ts";
import type { Thread } from "./thread.ts";

/** A Unix socket has a path, which starts with a zero byte if it is abstract. */
interface Address {
  readonly host?: string;
  readonly path?: string;
  readonly port?: number;
  readonly onread?: OnRead;
}

/** A listening socket. Imitates `net.Server`. */
export class SimulatedServer extends EventEmitter {
  listening = false;
  readonly #thread: Thread;
  readonly #handle: Handle;
  readonly #backlog = new Set<SimulatedSocket>();
  #connections = 0;
  /** A server tells its TCP connections apart by their ports. */
  #lastRemotePort = 32_768;
  #address: Address = {};
  #unbind: (() => void) | undefined;
  readonly #abandon = (): void => this.#stop();

  constructor(thread: Thread) {
    super();
    this.#thread = thread;
    this.#handle = new Handle(thread);
  }

  listen(address: Address, onListening?: () => void): this {
    if (onListening !== undefined) this.once("listening", onListening);
    try {
      this.#unbind = this.#bind(address);
    } catch (error) {
      process.nextTick(() => this.emit("error", error));
      return this;
    }
    this.#address = address;
    this.listening = true;
    this.#handle.isOpen = true;
    this.#thread.cleanups.add(this.#abandon);
    process.nextTick(() => this.emit("listening"));
    return this;
  }

  address() {
    const { path, host = "127.0.0.1", port } = this.#address;
    return path ?? { address: host, family: "IPv4", port };
  }

  /** Like libuv, also unlinks the bound path, even if another process owns it by now. */
  close(onClosed?: () => void): this {
    const { process } = this.#thread;
    const { path } = this.#address;
    if (this.listening && path !== undefined) process.machine.files.find(process, path)?.unlink();
    if (onClosed !== undefined) this.once("close", onClosed);
    this.#stop();
    this.#closeIfDrained();
    return this;
  }

  ref(): this {
    this.#handle.isReferenced = true;
    return this;
  }

  unref(): this {
    this.#handle.isReferenced = false;
    return this;
  }

  /** The kernel's part of a connect. Returns an error code if it fails. */
  admit(client: SimulatedSocket, atMs: number, remoteAddress = "127.0.0.1"): string | undefined {
    const { process } = this.#thread;
    const { platform, backlog } = process.machine.traits;
    if (this.#backlog.size >= backlog) return platform === "linux" ? "EAGAIN" : "ECONNREFUSED";
    const socket = new SimulatedSocket(this.#thread);
    if (this.#address.port !== undefined)
      Object.assign(socket, { remoteAddress, remotePort: ++this.#lastRemotePort });
    SimulatedSocket.join(client, socket);
    this.#backlog.add(socket);
    this.#thread.deliver(atMs + process.wakeUpMs(), () => this.#accept(socket));
    return undefined;
  }

  #accept(socket: SimulatedSocket): void {
    if (!this.#backlog.delete(socket)) return;
    // Out of descriptors, libuv accepts each connection only to close it.
    if (this.#thread.process.lacksDescriptors) return socket.closeInKernel();
    this.#connections += 1;
    socket.once("close", () => {
      this.#connections -= 1;
      this.#closeIfDrained();
    });
    socket.open();
    this.emit("connection", socket);
  }

  #bind(address: Address): () => void {
    const { process } = this.#thread;
    const { files, traits, listeners } = process.machine;
    process.enterKernel(this.#thread);
    const name = nameOf(this.#thread, address);
    if (name !== undefined) {
      if (listeners.has(name)) throw systemError("EADDRINUSE", "listen", name);
      listeners.set(name, this);
      return () => listeners.delete(name);
    }
    const path = address.path!;
    if (files.find(process, path) !== undefined) throw systemError("EADDRINUSE", "listen", path);
    const [directory, last] = files.parentOf(process, path, "listen");
    if (!traits.holdsSockets && !directory.path.startsWith("/tmp"))
      throw systemError("ENOTSUP", "listen", path);
    const inode = files.add(directory, last, "socket", this.#thread.nowMs);
    inode.server = this;
    return () => {
      inode.server = undefined;
    };
  }

  #stop(): void {
    this.listening = false;
    this.#handle.isOpen = false;
    this.#thread.cleanups.delete(this.#abandon);
    this.#unbind?.();
    this.#unbind = undefined;
    for (const socket of this.#backlog) socket.closeInKernel(true);
    this.#backlog.clear();
  }

  #closeIfDrained(): void {
    if (!this.listening && this.#connections === 0) process.nextTick(() => this.emit("close"));
  }
}

/** Returns the name of an address that is not a file. */
function nameOf({ process }: Thread, { path, port }: Address): string | undefined {
  if (path === undefined) return `port ${port}`;
  if (!path.startsWith("\0")) return undefined;
  return process.machine.traits.sharesNetwork ? path : `${process.pid}${path}`;
}

function connect(thread: Thread, address: Address): SimulatedSocket {
  const { process } = thread;
  const { files, listeners, network, number, world } = process.machine;
  process.enterKernel(thread);
  const socket = new SimulatedSocket(thread, address.onread);
  const name = nameOf(thread, address);
  const respond = (atMs: number, code: string | undefined): void =>
    thread.deliver(atMs, () => {
      if (socket.destroyed) return;
      if (code !== undefined)
        return void socket.destroy(systemError(code, "connect", address.path));
      socket.open();
      socket.emit("connect");
    });
  socket.connecting();
  const other = network.find(address.host);
  if (other !== undefined && other.number !== number) {
    const [out, back] = [network.link(number, other.number), network.link(other.number, number)];
    // A handshake needs both directions.
    world.scheduleAt(Math.max(thread.nowMs, out.cutUntilMs, back.cutUntilMs) + out.delayMs, () => {
      if (socket.destroyed || !thread.isAlive) return;
      const server = other.listeners.get(name!);
      const code = server ? server.admit(socket, world.nowMs, addressOf(number)) : "ECONNREFUSED";
      respond(world.nowMs + back.delayMs, code);
    });
    return socket;
  }
  const inode = name === undefined ? files.find(process, address.path!) : undefined;
  const server = name === undefined ? inode?.server : listeners.get(name);
  const refusal = name === undefined && inode === undefined ? "ENOENT" : "ECONNREFUSED";
  respond(thread.nowMs, server === undefined ? refusal : server.admit(socket, thread.nowMs));
  return socket;
}

/** Returns `node:net` for one thread. */
export function netModule(thread: Thread) {
  const { isIP, isIPv4, isIPv6, SocketAddress } = net;
  return partial("node:net", {
    isIP,
    isIPv4,
    isIPv6,
    SocketAddress,
    connect: (address: string | Address) =>
      connect(thread, typeof address === "string" ? { path: address } : address),
    createServer(...args: unknown[]) {
      const server = new SimulatedServer(thread);
      const onConnection = args.find((arg) => typeof arg === "function");
      return onConnection ? server.on("connection", onConnection as () => void) : server;
    },
  });
}
