import { randomBytes } from "node:crypto";
import * as fs from "node:fs/promises";
import type * as net from "node:net";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Platform } from "../../../platform/platform.ts";
import { platformNamed, thisPlatform } from "../../../platform/this-platform.ts";
import { files, type SmallFile } from "../../../platform/threads/files.ts";
import { errnoOf } from "../storage-errors.ts";
import { nodeClock } from "./node-clock.ts";

/**
 * Files, sockets, time and randomness for a process that shares a directory with others. Production
 * uses `localSystem`, and tests replace parts of it.
 */
export interface LocalSystem {
  readonly pid: number;
  readonly files: Pick<
    typeof fs,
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
  > & {
    /** Replaces `open` for reading, because a `FileHandle` uses the thread pool of Node.js. @internal */
    readonly openSmall?: (path: string, access: "r") => Promise<SmallFile>;
  };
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

/**
 * Calls `own` if the arguments have the types that the engine passes (rule: own-threads). Other programs
 * may use any form of `general`.
 */
function preferring<Call extends (...args: never[]) => Promise<unknown>>(
  own: (...args: never[]) => Promise<unknown>,
  general: Call,
  ...forms: readonly string[]
): Call {
  const call = (...args: never[]): Promise<unknown> => {
    const form = args.flatMap((arg) => (arg === undefined ? [] : typeof arg)).join();
    const isOwn = forms.includes(form) && !("signal" in Object(args.at(-1)));
    return (isOwn ? own : general)(...args);
  };
  return whenFree(call as Call);
}

export const localSystem: LocalSystem = {
  pid: process.pid,
  files: {
    chmod: preferring(files.chmod, fs.chmod, "string,number"),
    lstat: preferring(files.lstat, fs.lstat, "string"),
    mkdtemp: preferring(files.mkdtemp, fs.mkdtemp, "string"),
    open: whenFree(fs.open),
    openSmall: whenFree(files.open),
    readdir: preferring(files.readdir, fs.readdir, "string"),
    readFile: preferring(files.readFile, fs.readFile, "string,string"),
    rename: preferring(files.rename, fs.rename, "string,string"),
    rm: preferring(files.rm, fs.rm, "string,object"),
    rmdir: preferring(files.rmdir, fs.rmdir, "string"),
    writeFile: preferring(files.writeFile, fs.writeFile, "string,string", "string,string,object"),
  },
  // Only the overloads for Unix sockets are used.
  net: thisPlatform().net as LocalSystem["net"],
  clock: nodeClock,
  drawName: () => randomBytes(8).toString("hex"),
};

/** Opens a small file, or a directory, for reading. */
export function openSmall({ files }: LocalSystem, path: string): Promise<SmallFile> {
  return (files.openSmall ?? files.open)(path, "r");
}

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
