import { readFileSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import * as path from "node:path";
import { EngineError } from "../../../base/errors.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { errnoOf } from "../storage-errors.ts";
import { type LocalSystem, localSystem, platformOf } from "./local-system.ts";
import { fitsSocket } from "./socket-path.ts";

/*
 * Some directories cannot hold a Unix socket: those on exFAT, under /mnt/c in WSL, in Windows and
 * macOS folders mounted into containers, and on macOS those with paths of about 80 bytes or more.
 * In these cases the socket is created in a temporary directory, and a pointer file in the lock
 * directory holds its path.
 */

/** A socket outside the directory that it locks. */
export interface SocketElsewhere {
  readonly socket: string;
  /** Removes the socket and its temporary directory. */
  remove(): Promise<void>;
}

/**
 * Listens in a temporary directory and writes the socket's path to `pointer`. `cause` is the reason
 * the socket could not be created in the lock directory.
 *
 * @throws EngineError `INVALID_REQUEST` if no directory can hold the socket
 */
export async function listenElsewhere(
  pointer: string,
  listen: (socket: string) => Promise<void>,
  cause: unknown,
  system: LocalSystem = localSystem,
): Promise<SocketElsewhere> {
  const fs = system.files;
  // Create the pointer first, so that problems with the lock directory itself are reported first.
  await fs.writeFile(pointer, "");
  for (const folder of new Set([tmpdir(), "/tmp"])) {
    const own = await listenIn(folder, listen, system);
    if (own === undefined) continue;
    await fs.writeFile(pointer, `${own.socket}\n`);
    return own;
  }
  await fs.rm(pointer, { force: true });
  throw new EngineError(
    "INVALID_REQUEST",
    `cannot create a Unix socket in the data directory (${errnoOf(cause)}) or in ` +
      `${tmpdir()}: choose a data directory on a local disk, or set TMPDIR to one`,
    { cause },
  );
}

async function listenIn(
  folder: string,
  listen: (socket: string) => Promise<void>,
  system: LocalSystem,
): Promise<SocketElsewhere | undefined> {
  const fs = system.files;
  let own: string | undefined;
  try {
    own = await fs.mkdtemp(path.join(folder, "d-engine-"));
    const socket = path.join(own, "lock");
    if (!fitsSocket(socket)) throw Object.assign(new Error(socket), { code: "ENAMETOOLONG" });
    await listen(socket);
    system.pinned?.adopt(socket);
    system.pinned?.adopt(own);
    return { socket, remove: () => removeSocket(socket, system) };
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    if (own !== undefined) await fs.rmdir(own);
    return undefined;
  }
}

/**
 * Resolves a name in a lock directory to its socket path, following a pointer file if there is one.
 */
export async function socketBehind(
  name: string,
  system: LocalSystem = localSystem,
): Promise<string> {
  if (platformOf(system).socketsAreFiles) return name;
  const { files } = system;
  try {
    if (!(await files.lstat(name)).isFile()) return name;
    return (await files.readFile(name, "utf8")).trimEnd() || name;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return name;
    throw error;
  }
}

/** Removes one of this process's sockets at exit, including the target of a pointer file. */
export function removeSocketSync(name: string): void {
  const isPointer = filesSync.lstat(name, { throwIfNoEntry: false })?.isFile() === true;
  const socket = isPointer ? readFileSync(name, "utf8").trimEnd() : "";
  filesSync.rm(name, { force: true });
  if (!isOurSocket(socket)) return;
  filesSync.rm(socket, { force: true });
  rmdirSync(path.dirname(socket));
}

/**
 * Validates a socket path, because a pointer file can contain anything and we may be running as
 * root.
 */
function isOurSocket(socket: string): boolean {
  return /\/d-engine-\w+\/lock$/.test(socket);
}

/** Removes a socket and the temporary directory that was created for it. */
export async function removeSocket(socket: string, { files }: LocalSystem): Promise<void> {
  if (!isOurSocket(socket)) return;
  await files.rm(socket, { force: true });
  // Ignore errors, because the directory may belong to another user or be gone already.
  await files.rmdir(path.dirname(socket)).catch(() => undefined);
}
