import { mkdtemp, rm, symlink } from "node:fs/promises";
import type { Socket } from "node:net";
import { basename, dirname } from "node:path";
import { errnoOf } from "../storage-errors.js";
import { type LocalSystem, platformOf } from "./local-system.js";

/** The limit of macOS, which is the lowest. Some versions of Node.js silently truncate a longer path. */
const socketPathBytesMax = 103;

export function fitsSocket(path: string): boolean {
  return Buffer.byteLength(path) <= socketPathBytesMax;
}

/** Whether a socket can be created at `path`, as far as its length goes. */
export function isShortEnough(path: string, system: LocalSystem): boolean {
  return platformOf(system) === "linux" || fitsSocket(system.pinned?.resolve(path) ?? path);
}

/** Calls `use` with a path to the same place that is short enough to bind or connect to. */
export async function withSocketPath<T>(
  path: string,
  system: LocalSystem,
  use: (short: string) => Promise<T>,
): Promise<T> {
  const resolved = system.pinned?.resolve(path) ?? path;
  if (fitsSocket(resolved)) return await use(resolved);
  if (platformOf(system) === "linux") {
    const directory = await system.files.open(dirname(path), "r");
    return await use(`/proc/self/fd/${directory.fd}/${basename(path)}`).finally(() =>
      directory.close(),
    );
  }
  // A socket is there if its owner knew a shorter path, or if the directory was moved after a crash.
  const folder = await mkdtemp("/tmp/d-engine-");
  try {
    await symlink(dirname(resolved), `${folder}/link`);
    return await use(`${folder}/link/${basename(path)}`);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Connects to the socket at `path` and resolves to what `talk` makes of it. `talk` gets the socket before it
 * has connected, and must handle its errors.
 */
export function talkTo<T>(
  path: string,
  system: LocalSystem,
  talk: (socket: Socket) => Promise<T>,
): Promise<T> {
  return withSocketPath(path, system, (short) => talk(system.net.connect(short)));
}

/** Whether a connection failed because nothing accepts it at an existing path. */
export function isRefusal(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno === "ECONNREFUSED" || errno === "ENOTSOCK";
}

/** Linux reports a full backlog as EAGAIN. macOS and the BSDs refuse, just as they do for a dead owner. */
export function refusalProvesDeath(system: LocalSystem): boolean {
  return platformOf(system) === "linux";
}
