import type { Server } from "node:net";
import { errnoOf, isMissing, isResourceShortage } from "../storage-errors.ts";
import { type LocalSystem, localSystem, platformOf } from "./local-system.ts";
import { listenElsewhere, type SocketElsewhere } from "./lock-pointer.ts";
import { isShortEnough, withSocketPath } from "./socket-path.ts";

/**
 * Suffix of a socket that is not yet published. Sockets with this suffix that a crash leaves behind
 * are harmless.
 */
export const unfinishedSocket = ".new";

/** Retry limit. An attempt fails if another process has just taken the lock. */
const attemptsMax = 20;

export interface SocketOptions {
  /** False if the directory is known not to support sockets. */
  readonly takesSockets?: boolean;
  readonly system?: LocalSystem;
}

/**
 * A Unix socket with a name in a lock directory. The name appears only once the socket accepts
 * connections, and replaces whatever another process has left under it.
 */
export class NamedSocket {
  readonly #directory: string;
  readonly #name: string;
  readonly #server: Server;
  readonly #system: LocalSystem;
  readonly #takesSockets: boolean;
  #elsewhere: SocketElsewhere | undefined;
  #restoring: Promise<boolean> | undefined;
  #isFinal = false;

  private constructor(directory: string, name: string, server: Server, options: SocketOptions) {
    this.#directory = directory;
    this.#name = name;
    this.#server = server;
    this.#system = options.system ?? localSystem;
    this.#takesSockets = options.takesSockets ?? true;
    // Ignore failed accepts, because the connecting process retries.
    if (server.listenerCount("error") === 0) server.on("error", () => undefined);
  }

  /** Listens with `server`, which does not keep the process alive. */
  static async publish(
    directory: string,
    name: string,
    server: Server,
    options: SocketOptions = {},
  ): Promise<NamedSocket> {
    const socket = new NamedSocket(directory, name, server, options);
    await socket.#publish();
    return socket;
  }

  /** The path of another socket in the same directory. */
  pathOf(name: string): string {
    return `${this.#directory}/${name}`;
  }

  /** Republishes a deleted socket, and resolves to whether it did. Connections stay open. */
  restore(): Promise<boolean> {
    if (this.#isFinal) return Promise.resolve(false);
    this.#restoring ??= this.#restore().finally(() => {
      this.#restoring = undefined;
    });
    return this.#restoring;
  }

  /**
   * Removes the socket's name and stops restoring it. The name must still belong to this process.
   */
  async removeName(): Promise<void> {
    await this.#stopRestoring();
    await this.#system.files.rm(this.pathOf(this.#name), { force: true });
  }

  /**
   * Stops listening and resolves when all connections have ended. Does not remove the name, which
   * may belong to another process by now.
   */
  async close(): Promise<void> {
    if (this.#restoring !== undefined) await this.#stopRestoring();
    this.#isFinal = true;
    if (this.#server.listening) {
      await new Promise<void>((resolve) => this.#server.close(() => resolve()));
    }
    await this.#elsewhere?.remove();
  }

  async #stopRestoring(): Promise<void> {
    this.#isFinal = true;
    // A failure is reported to the caller of `restore`.
    await this.#restoring?.catch(() => undefined);
  }

  async #restore(): Promise<boolean> {
    if (this.#server.listening && (await this.#exists())) return false;
    await this.#unlisten();
    await this.#publish();
    return true;
  }

  async #exists(): Promise<boolean> {
    try {
      await this.#system.files.lstat(this.pathOf(this.#name));
      if (this.#elsewhere !== undefined) await this.#system.files.lstat(this.#elsewhere.socket);
      return true;
    } catch (error) {
      if (isMissing(error)) return false;
      throw error;
    }
  }

  async #publish(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        // Bind under a temporary name: a socket looks dead between bind and listen, and libuv
        // unlinks the bound path on close.
        const unfinished = this.pathOf(`${this.#system.drawName()}${unfinishedSocket}`);
        await this.#listenFor(unfinished);
        await this.#system.files.rename(unfinished, this.pathOf(this.#name));
        return;
      } catch (error) {
        await this.#unlisten();
        // A new holder of the lock removes unfinished sockets, even those of live processes.
        if (errnoOf(error) !== "ENOENT" || attempt === attemptsMax) throw error;
      }
    }
  }

  async #unlisten(): Promise<void> {
    if (this.#server.listening) this.#server.close();
    await this.#elsewhere?.remove();
    this.#elsewhere = undefined;
  }

  /** Listens in the directory if possible, and otherwise elsewhere, with a pointer file at `path`. */
  async #listenFor(path: string): Promise<void> {
    const system = this.#system;
    try {
      if (!this.#takesSockets) throw systemError("ENOTSUP");
      const fits = [path, this.pathOf(this.#name)].every((name) => isShortEnough(name, system));
      if (!fits) throw systemError("ENAMETOOLONG");
      await withSocketPath(path, system, (short) => this.#listen(short));
      system.pinned?.adopt(path);
    } catch (cause) {
      if (isResourceShortage(cause) || platformOf(system).socketsAreFiles) throw cause;
      this.#elsewhere = await listenElsewhere(
        path,
        (socket) => this.#listen(socket),
        cause,
        system,
      );
    }
  }

  #listen(path: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const server = this.#server;
      const onListening = (): void => {
        server.off("error", onError).unref();
        resolve();
      };
      const onError = (error: Error): void => {
        server.off("listening", onListening);
        reject(error);
      };
      // Without `exclusive`, the `node:cluster` primary owns the socket, outliving the worker.
      server.listen({ path, exclusive: true }, onListening);
      server.once("error", onError);
    });
  }
}

function systemError(code: string): Error {
  return Object.assign(new Error(`cannot create a socket: ${code}`), { code });
}
