import type { Server } from "node:net";
import { type LocalSystem, localSystem, NamedSocket } from "@d-engine/storage";
import { HOST_SOCKET_NAME } from "@d-engine/storage/internal";

/** The socket at which a host serves its guests. Only the holder of the lock may create or remove it. */
export class HostSocket {
  readonly #lockDirectory: string;
  readonly #system: LocalSystem;
  readonly #socket: NamedSocket;

  private constructor(lockDirectory: string, system: LocalSystem, socket: NamedSocket) {
    this.#lockDirectory = lockDirectory;
    this.#system = system;
    this.#socket = socket;
  }

  /** Rejects with the system's error, or with `INVALID_REQUEST` where there can be no socket. */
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

  /** Only while this process holds the lock: later the name may be its successor's. */
  async removeName(): Promise<void> {
    // The next holder removes a name that stays.
    await this.#socket.removeName().catch(() => undefined);
  }

  /** Stops listening at once; resolves when the connections are gone. */
  close(): Promise<void> {
    return this.#socket.close();
  }
}

/** If the directory belongs to another user, the mode of the socket alone decides who may connect. */
async function restrictDirectory(lockDirectory: string, { files }: LocalSystem): Promise<void> {
  await files.chmod(lockDirectory, 0o700).catch(() => undefined);
}
