import { createHash } from "node:crypto";
import { closeSync, constants, unlinkSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { errnoOf } from "../../base/errno.ts";
import type { KernelLock, LockTarget } from "../platform.ts";
import { files } from "../threads/files.ts";
import { openUnshared } from "./open-unshared.ts";

/**
 * Keeps `lock/owner` open without sharing. That lock belongs to the file, however its path is
 * spelled, and the file cannot be deleted meanwhile. Also takes the lock of earlier versions.
 */
export async function lockOnWindows({ lockDirectory }: LockTarget): Promise<KernelLock | "held"> {
  const path = `${lockDirectory}/owner`;
  const fd = await openUnshared(path, constants.O_RDWR | constants.O_CREAT);
  if (fd === undefined) return "held";
  let pipe: Server | undefined;
  try {
    pipe = await listenLikeEarlierVersions(lockDirectory);
  } finally {
    if (pipe === undefined) closeAndRemove(fd, path);
  }
  if (pipe === undefined) return "held";
  const release = (): void => {
    pipe.close();
    closeAndRemove(fd, path);
  };
  return { hasFlock: true, release };
}

function closeAndRemove(fd: number, path: string): void {
  closeSync(fd);
  try {
    unlinkSync(path);
  } catch (error) {
    // This fails if the next owner has already opened the file. A leftover file locks nothing.
    if (errnoOf(error) === undefined) throw error;
  }
}

/**
 * Versions 0.1.0 and 0.2.0 lock a directory by creating a pipe that is named after its path. Resolves
 * to `undefined` if that pipe exists. Nothing is ever read from it or sent to it.
 */
async function listenLikeEarlierVersions(lockDirectory: string): Promise<Server | undefined> {
  const real = (await files.realpath(lockDirectory)).toLowerCase();
  const name = createHash("sha256").update(real).digest("hex").slice(0, 32);
  const server = createServer((socket) => socket.destroy());
  return await new Promise((resolve, reject) => {
    // Keep this listener attached, so that a failed accept does not crash the process.
    server.on("error", (error) => {
      if (errnoOf(error) === "EADDRINUSE") resolve(undefined);
      else reject(error);
    });
    const path = `\\\\.\\pipe\\d-engine-${name}`;
    server.listen({ path, exclusive: true }, () => resolve(server.unref()));
  });
}
