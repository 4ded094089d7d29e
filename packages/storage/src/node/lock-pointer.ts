import { lstatSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import * as path from "node:path";
import { EngineError } from "@d-engine/core";
import { errnoOf } from "../storage-errors.js";
import { type LocalSystem, localSystem } from "./local-system.js";
import { fitsSocket } from "./socket-path.js";

/*
 * Some directories can hold no Unix socket: on exFAT, on /mnt/c of WSL, in folders of Windows and macOS
 * that are mounted into containers, and at the end of paths of some 80 bytes or more on macOS. There the
 * socket lies in a folder of the system's, and a file in its place says where.
 */

/** A socket beside the directory that it locks. */
export interface SocketElsewhere {
  readonly socket: string;
  /** Removes what is left of it. */
  remove(): Promise<void>;
}

/**
 * Listens in a folder for temporary files, and writes into `pointer` where. `cause` is why it cannot be
 * done beside that.
 *
 * @throws EngineError `INVALID_REQUEST` when there is no place for a socket
 */
export async function listenElsewhere(
  pointer: string,
  listen: (socket: string) => Promise<void>,
  cause: unknown,
  system: LocalSystem = localSystem,
): Promise<SocketElsewhere> {
  const fs = system.files;
  // What is wrong with the directory itself is told first.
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
    `the data directory can hold no Unix socket (${errnoOf(cause)}), and neither can ${tmpdir()}: choose a ` +
      "directory on a disk of this system, or let TMPDIR name a folder there",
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

/** Where the socket is that a name in a lock directory stands for: in its place, unless a file is there. */
export async function socketBehind(
  name: string,
  { files }: LocalSystem = localSystem,
): Promise<string> {
  try {
    if (!(await files.lstat(name)).isFile()) return name;
    return (await files.readFile(name, "utf8")).trimEnd() || name;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return name;
    throw error;
  }
}

/** Removes a socket of this process as it exits: the name, and what a pointer file there leads to. */
export function removeSocketSync(name: string): void {
  const isPointer = lstatSync(name, { throwIfNoEntry: false })?.isFile() === true;
  const socket = isPointer ? readFileSync(name, "utf8").trimEnd() : "";
  rmSync(name, { force: true });
  if (!isOurSocket(socket)) return;
  rmSync(socket, { force: true });
  rmdirSync(path.dirname(socket));
}

/** A pointer file may hold any text, and root may be the one who follows it. */
function isOurSocket(socket: string): boolean {
  return /\/d-engine-\w+\/lock$/.test(socket);
}

/** With the folder that was made for it. */
export async function removeSocket(socket: string, { files }: LocalSystem): Promise<void> {
  if (!isOurSocket(socket)) return;
  await files.rm(socket, { force: true });
  // Of somebody else's folder, or one that is gone, nothing is to be removed.
  await files.rmdir(path.dirname(socket)).catch(() => undefined);
}
