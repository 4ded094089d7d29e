import type { Server } from "node:net";
import { HOST_SOCKET_NAME } from "../../../store/storage/node/held-lock.ts";
import { type LocalSystem, localSystem } from "../../../store/storage/node/local-system.ts";
import { NamedSocket } from "../../../store/storage/node/named-socket.ts";

/** The socket on which the host serves guests. Only the lock holder may create or remove it. */
export class HostSocket {
  readonly #lockDirectory: string;
  readonly #system: LocalSystem;
  readonly #socket: NamedSocket;

  private constructor(lockDirectory: string, system: LocalSystem, socket: NamedSocket) {
    this.#lockDirectory = lockDirectory;
    this.#system = system;
    this.#socket = socket;
  }

  /** Rejects with the OS error, or with `INVALID_REQUEST` if the location cannot hold a socket. */
  static async open(
    lockDirectory: string,
    server: Server,
    system: LocalSystem = localSystem,
  ): Promise<HostSocket> {
    await restrictDirectory(lockDirectory, system);
    const socket = await NamedSocket.publish(lockDirectory, HOST_SOCKET_NAME, server, { system });
    try {
      await system.files.chmod(socket.pathOf(HOST_SOCKET_NAME), 0o600);
    } catch (error) {
      await socket.close();
      throw error;
    }
    return new HostSocket(lockDirectory, system, socket);
  }

  /** Publishes the socket again if it was deleted. */
  async restore(): Promise<void> {
    if (!(await this.#socket.restore())) return;
    await restrictDirectory(this.#lockDirectory, this.#system);
    await this.#system.files.chmod(this.#socket.pathOf(HOST_SOCKET_NAME), 0o600);
  }

  /** Unlinks the socket. Requires the directory lock, or the path may be the next host's. */
  async removeName(): Promise<void> {
    // If this fails, the next lock holder removes the stale socket.
    await this.#socket.removeName().catch(() => undefined);
  }

  /** Stops listening immediately and resolves once all connections have closed. */
  close(): Promise<void> {
    return this.#socket.close();
  }
}

/** Best effort: if another user owns the directory, the socket's mode alone controls access. */
async function restrictDirectory(lockDirectory: string, { files }: LocalSystem): Promise<void> {
  await files.chmod(lockDirectory, 0o700).catch(() => undefined);
}
