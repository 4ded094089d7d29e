import type { Socket } from "node:net";
import { type LocalSystem, localSystem } from "./local-system.ts";
import { NamedSocket, type SocketOptions } from "./named-socket.ts";

/*
 * A lock socket sends these lines:
 *
 *     1234          its pid, on connect
 *     temporary     with the pid, if it is a command that yields to an engine
 *     held          when it has the lock
 *     lost "TEXT"   before it closes, if the store is gone and its guests must stop too
 *
 * A short-lived holder, such as a CLI command, understands one request, `yield`. Versions before
 * 0.3.0 know only the pid and `held`.
 */

const lockSocketName = /^[0-9a-f]{16}$/;

/**
 * Lists the socket names of all processes that hold or contend for the lock, including dead ones.
 */
export async function listContenders(
  lockDirectory: string,
  { files }: LocalSystem,
): Promise<readonly string[]> {
  return (await files.readdir(lockDirectory)).filter((name) => lockSocketName.test(name));
}

export interface LockSocketOptions extends SocketOptions {
  /** Marks the holder as short-lived. Called when an engine is waiting for the lock. */
  readonly onYield?: (() => void) | undefined;
}

/** Our own listening socket in a lock directory; see `directory-lock.ts`. */
export class LockSocket {
  readonly #system: LocalSystem;
  readonly #onYield: (() => void) | undefined;
  readonly #connections = new Set<Socket>();
  #socket: NamedSocket | undefined;
  #isHeld = false;
  #closed: Promise<void> | undefined;

  private constructor(options: LockSocketOptions) {
    this.#system = options.system ?? localSystem;
    this.#onYield = options.onYield;
  }

  static async publish(
    directory: string,
    id: string,
    options: LockSocketOptions,
  ): Promise<LockSocket> {
    const own = new LockSocket(options);
    const server = own.#system.net.createServer((socket) => own.#accept(socket));
    own.#socket = await NamedSocket.publish(directory, id, server, options);
    return own;
  }

  /** Announces to current and future connections that we hold the lock. */
  hold(): void {
    this.#isHeld = true;
    this.#announce("held");
  }

  announceLoss(message: string, kind: "lost" | "damaged"): void {
    this.#announce(`${kind} ${JSON.stringify(message)}`);
  }

  /** See `NamedSocket.restore`. */
  restore(): Promise<boolean> {
    return this.#socket!.restore();
  }

  /** Gives up the lock, or the attempt to take it. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  #announce(line: string): void {
    for (const socket of this.#connections) socket.write(`${line}\n`);
  }

  #accept(socket: Socket): void {
    socket.unref();
    this.#connections.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#connections.delete(socket));
    if (this.#onYield !== undefined) socket.on("data", this.#onYield);
    this.#sendHandshake(socket, this.#onYield === undefined ? "" : "temporary\n");
  }

  #sendHandshake(socket: Socket, role: string): void {
    socket.write(`${this.#system.pid}\n${role}`);
    if (this.#isHeld) socket.write("held\n");
  }

  async #close(): Promise<void> {
    try {
      await this.#socket!.removeName();
    } finally {
      const closed = this.#socket!.close();
      for (const socket of this.#connections) socket.destroy();
      await closed;
    }
  }
}
