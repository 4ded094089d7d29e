import type { Socket } from "node:net";
import { basename, dirname } from "node:path";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { files } from "../../../platform/threads/files.ts";
import { errnoOf } from "../storage-errors.ts";
import { type LocalSystem, openSmall, platformOf } from "./local-system.ts";

export function fitsSocket(path: string): boolean {
  return Buffer.byteLength(path) <= thisPlatform().socketPathBytesMax;
}

/** Whether `path` is short enough to be a socket path. */
export function isShortEnough(path: string, system: LocalSystem): boolean {
  return platformOf(system).hasProc || fitsSocket(system.pinned?.resolve(path) ?? path);
}

/** Calls `use` with an equivalent path that is short enough to bind or connect to. */
export async function withSocketPath<T>(
  path: string,
  system: LocalSystem,
  use: (short: string) => Promise<T>,
): Promise<T> {
  const resolved = system.pinned?.resolve(path) ?? path;
  if (fitsSocket(resolved)) return await use(resolved);
  if (platformOf(system).hasProc) {
    const directory = await openSmall(system, dirname(path));
    return await use(`/proc/self/fd/${directory.fd}/${basename(path)}`).finally(() =>
      directory.close(),
    );
  }
  // A socket can exist at a long path if its owner used a shorter one, or if the directory was
  // moved after a crash.
  const folder = await files.mkdtemp("/tmp/d-engine-");
  try {
    await files.symlink(dirname(resolved), `${folder}/link`);
    return await use(`${folder}/link/${basename(path)}`);
  } finally {
    await files.rm(folder, { recursive: true, force: true });
  }
}

/**
 * Connects to the socket at `path` and resolves to the result of `talk`. `talk` gets the socket
 * before it has connected, and must handle its errors.
 */
export function talkTo<T>(
  path: string,
  system: LocalSystem,
  talk: (socket: Socket) => Promise<T>,
): Promise<T> {
  return withSocketPath(path, system, (short) => talk(system.net.connect(short)));
}

/** Whether a connection failed because the path exists but nothing is listening. */
export function isRefusal(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno === "ECONNREFUSED" || errno === "ENOTSOCK";
}
