import { randomBytes } from "node:crypto";
import type * as net from "node:net";
import type { Clock } from "@d-engine/core";
import { type Platform, platformNamed, thisPlatform } from "@d-engine/platform";
import { files } from "@d-engine/platform/internal";
import { errnoOf } from "../storage-errors.js";
import { nodeClock } from "./node-clock.js";

/**
 * Files, sockets, time and randomness for a process that shares a directory with others. Production
 * uses `localSystem`; the handover tests run the same code on a model of several processes.
 */
export interface LocalSystem {
  readonly pid: number;
  readonly files: Pick<
    typeof files,
    | "chmod"
    | "lstat"
    | "mkdtemp"
    | "open"
    | "readdir"
    | "readFile"
    | "rename"
    | "rm"
    | "rmdir"
    | "writeFile"
  >;
  readonly net: Pick<typeof net, "connect" | "createServer">;
  readonly clock: Clock;
  /** Returns sixteen random hexadecimal digits. */
  drawName(): string;
  /** @defaultValue `process.platform` */
  readonly platform?: NodeJS.Platform;
  /** @defaultValue asks the operating system */
  processExists?(pid: number): boolean;
  /** The data directory that `files` is bound to, if any. */
  readonly pinned?: PinnedPaths;
}

/** Keeps sockets and synchronous calls within a pinned data directory. */
export interface PinnedPaths {
  /** Device and inode of the directory. A copy has a different ID. */
  readonly id: string;
  /** Maps a path in the data directory to one for system calls. Use the result immediately. */
  resolve(path: string): string;
  /** Changes the owner of a newly created file to the user who owns the data. */
  adopt(path: string): void;
}

function whenFree<Call extends (...args: never[]) => Promise<unknown>>(call: Call): Call {
  return ((...args) => thisPlatform().whenFree(() => call(...args))) as Call;
}

export const localSystem: LocalSystem = {
  pid: process.pid,
  files: {
    chmod: whenFree(files.chmod),
    lstat: whenFree(files.lstat),
    mkdtemp: files.mkdtemp,
    open: whenFree(files.open),
    readdir: whenFree(files.readdir),
    readFile: whenFree(files.readFile),
    rename: whenFree(files.rename),
    rm: whenFree(files.rm),
    rmdir: whenFree(files.rmdir),
    writeFile: whenFree(files.writeFile),
  },
  // Only the overloads for Unix sockets are used.
  net: thisPlatform().net as LocalSystem["net"],
  clock: nodeClock,
  drawName: () => randomBytes(8).toString("hex"),
};

export function platformOf(system: LocalSystem): Platform {
  return system.platform === undefined ? thisPlatform() : platformNamed(system.platform);
}

/**
 * Returns `false` only if the process definitely does not exist. A reused pid counts as existing.
 */
export function processExists(pid: number, system: LocalSystem): boolean {
  if (system.processExists !== undefined) return system.processExists(pid);
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errnoOf(error) !== "ESRCH";
  }
}
