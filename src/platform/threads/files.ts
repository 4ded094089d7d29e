import fs, { type Stats } from "node:fs";
import { isMainThread } from "node:worker_threads";
import { errnoOf } from "../../base/errno.ts";
import { type Priority, TRANSFER_BYTES_MAX } from "./call-thread.ts";
import { diskCall, quickCall } from "./file-calls.ts";
import { filesSync } from "./files-sync.ts";

/** A small file, or a directory, that is open for reading. */
export interface SmallFile {
  readonly fd: number;
  stat(): Promise<Stats>;
  readFile(encoding: BufferEncoding): Promise<string>;
  close(): Promise<void>;
}

/** The part of `node:fs/promises` that the engine uses, without the thread pool of Node.js. */
export const files = {
  stat: (path: string) => quickCall((): Stats => filesSync.stat(path)),
  lstat: (path: string) => quickCall((): Stats => filesSync.lstat(path)),
  readdir: (path: string) => quickCall(() => fs.readdirSync(path)),
  realpath: (path: string) => quickCall(() => fs.realpathSync.native(path)),
  /** Only for small files. */
  readFile: (path: string, encoding: BufferEncoding) =>
    quickCall(() => fs.readFileSync(path, { encoding, flag: withoutWaiting })),
  open: openSmall,
  statfs: (path: string) => diskCall<fs.StatsFs>("statfs", [path]),
  chmod: (path: string, mode: number) => diskCall("chmod", [path, mode]),
  copyFile: (from: string, to: string, mode: number) => diskCall("copyFile", [from, to, mode]),
  mkdir: (path: string) => diskCall("mkdir", [path]),
  mkdtemp: (prefix: string) => diskCall<string>("mkdtemp", [prefix]),
  rename: (from: string, to: string) => diskCall("rename", [from, to]),
  rm: remove,
  rmdir: (path: string) => diskCall("rmdir", [path]),
  symlink: (target: string, path: string) => diskCall("symlink", [target, path]),
  unlink: (path: string) => diskCall("unlink", [path]),
  writeFile: (path: string, text: string, options: fs.WriteFileOptions = {}) =>
    diskCall("writeFile", [path, text, options]),
};

/** A named pipe in the place of a file must not block the event loop. The types allow only strings. */
const withoutWaiting = (fs.constants.O_RDONLY | fs.constants.O_NONBLOCK) as unknown as string;

async function openSmall(path: string, _access: "r"): Promise<SmallFile> {
  const fd = await quickCall(() => fs.openSync(path, withoutWaiting));
  return {
    fd,
    stat: async () => fs.fstatSync(fd),
    readFile: async (encoding) => fs.readFileSync(fd, encoding),
    close: async () => fs.closeSync(fd),
  };
}

async function remove(path: string, options: fs.RmOptions = {}): Promise<void> {
  if (options.recursive) return await diskCall("rm", [path, options]);
  try {
    // On a read-only disk, `unlink` fails with EROFS even if there is no such file.
    await files.lstat(path);
    await files.unlink(path);
  } catch (error) {
    if (!options.force || errnoOf(error) !== "ENOENT") throw error;
  }
}

/**
 * Calls on raw descriptors. A read or write may transfer less than was asked for.
 *
 * When a worker ends, Node.js closes the descriptors that it has opened and not closed itself. That
 * releases its locks, so a worker makes these two calls on its own thread.
 */
export const descriptors = {
  open: (path: string, flags: number | "r", mode = 0o666): Promise<number> =>
    isMainThread
      ? diskCall("open", [path, flags, mode])
      : quickCall(() => fs.openSync(path, flags, mode)),
  close: (fd: number): Promise<void> =>
    isMainThread ? diskCall("close", [fd]) : quickCall(() => fs.closeSync(fd)),
  fsync: (fd: number, priority: Priority) => diskCall("fsync", [fd], priority),
  read: (fd: number, target: Uint8Array, position: number) =>
    diskCall<number>("read", [fd, target, 0, lengthOf(target), position]),
  write: (fd: number, source: Uint8Array, position: number, priority: Priority) =>
    diskCall<number>("write", [fd, source, 0, lengthOf(source), position], priority),
};

function lengthOf(bytes: Uint8Array): number {
  return Math.min(bytes.length, TRANSFER_BYTES_MAX);
}
