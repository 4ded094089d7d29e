import { randomBytes } from "node:crypto";
import { closeSync, constants, openSync, writeFileSync } from "node:fs";
import { Server, type Socket } from "node:net";
import { errnoOf } from "../../base/errno.ts";
import { realTime } from "../../base/timing/real-time.ts";
import type { LocalNet } from "../platform.ts";
import { files } from "../threads/files.ts";
import { filesSync } from "../threads/files-sync.ts";
import { whenFree } from "./busy-files.ts";
import { openUnshared } from "./open-unshared.ts";
import { Admissions, GuardedSocket, systemError } from "./pipe-handshake.ts";

/*
 * Node.js has no Unix sockets on Windows, so this builds their like from a named pipe and a file.
 * The file takes the socket's place in the directory, and holds one line:
 *
 *     pipe NAME SECRET
 *
 * Only the listener's account and administrators can write to a pipe. But anyone can list pipes, open
 * them for reading, and take the name of one that has closed. So a pipe itself proves nothing:
 *
 * - Both ends prove that they have read the secret before any data flows (`pipe-handshake.ts`).
 * - The listener keeps the file open. If no process has it open, the listener is dead and connecting
 *   fails with ECONNREFUSED, even if another process has taken the pipe's name.
 */
const recordPattern = /^pipe ([0-9a-f]{32}) ([0-9a-f]{64})\n$/;
/** How often a connection that has not been authenticated checks that the listener is alive. */
const recheckMs = 500;

export const socketFiles: LocalNet = {
  connect: (target) => connect(typeof target === "string" ? target : target.path),
  createServer: (onConnection) => new SocketFileServer(onConnection),
};

function pipePath(name: string): string {
  return `\\\\.\\pipe\\d-engine.${name}`;
}

class SocketFileServer extends Server {
  readonly #admissions: Admissions;
  #file: { readonly fd: number; readonly path: string; readonly secret: string } | undefined;

  constructor(onConnection: (socket: Socket) => void) {
    super();
    this.#admissions = new Admissions(onConnection);
    this.on("connection", (socket) => {
      if (this.#file === undefined) socket.destroy();
      else this.#admissions.add(socket, this.#file.secret);
    });
  }

  /** Takes `{ path }` and a callback. Throws if the file exists or cannot be created. */
  override listen(...args: unknown[]): this {
    const [{ path }, onListening] = args as [{ readonly path: string }, (() => void) | undefined];
    const [name, secret] = [randomBytes(16).toString("hex"), randomBytes(32).toString("hex")];
    const fd = openSync(path, "wx");
    this.#file = { fd, path, secret };
    try {
      writeFileSync(fd, `pipe ${name} ${secret}\n`);
    } catch (error) {
      this.#closeFile();
      throw error;
    }
    super.listen({ path: pipePath(name), exclusive: true }, onListening);
    // The error follows as an event.
    if (!this.listening) this.#closeFile();
    return this;
  }

  override close(onClosed?: (error?: Error) => void): this {
    this.#closeFile();
    this.#admissions.dropAll();
    return super.close(onClosed);
  }

  /** Like a Unix socket, removes the path that it was bound to, but not one it was renamed to. */
  #closeFile(): void {
    if (this.#file === undefined) return;
    const { fd, path } = this.#file;
    this.#file = undefined;
    closeSync(fd);
    try {
      filesSync.rm(path, { force: true });
    } catch (error) {
      // A file that stays behind is a dead socket, which the next lock holder removes.
      if (errnoOf(error) === undefined) throw error;
    }
  }
}

function connect(path: string): Socket {
  const socket = new GuardedSocket();
  const fail = (error: Error): void => void socket.destroy(error);
  readRecord(path).then(({ name, secret }) => {
    if (socket.destroyed) return;
    // The listener may have died since the check, and a silent impostor may have its pipe's name.
    const recheck = realTime
      .setInterval(() => void assertOpen(path).catch(fail), recheckMs)
      .unref();
    const stop = (): void => realTime.clearInterval(recheck);
    socket.once("close", stop).open(pipePath(name), secret, stop);
  }, fail);
  return socket;
}

async function readRecord(path: string): Promise<{ name: string; secret: string }> {
  try {
    await assertOpen(path);
    const text = await whenFree(() => files.readFile(path, "latin1"));
    const [, name, secret] = recordPattern.exec(text) ?? [];
    if (name === undefined || secret === undefined) throw systemError("ENOTSOCK", path);
    return { name, secret };
  } catch (error) {
    throw errnoOf(error) === "EPERM" ? systemError("EACCES", path) : error;
  }
}

async function assertOpen(path: string): Promise<void> {
  const fd = await openUnshared(path, constants.O_RDONLY);
  if (fd === undefined) return;
  closeSync(fd);
  throw systemError("ECONNREFUSED", path);
}
