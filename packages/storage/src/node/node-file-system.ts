import * as fs from "node:fs";
import * as path from "node:path";
import { promisify } from "node:util";
import type { FileHandle, FileStatus, FileSystem, OpenFileOptions } from "../file-system.js";
import { errnoOf } from "../storage-errors.js";
import { lockDirectory } from "./directory-lock.js";

/** The file system of this machine. Without state; one for the process is enough. */
export const nodeFileSystem: FileSystem = {
  open: openNodeFile,
  rename: (from, to) => fs.promises.rename(from, to),
  unlink: (file) => fs.promises.unlink(file),
  readdir: (directory) => fs.promises.readdir(directory),
  mkdir: makeDirectory,
  async rmdir(directory: string): Promise<void> {
    await fs.promises.rmdir(directory);
    await syncDirectory(path.dirname(directory));
  },
  async stat(file: string): Promise<FileStatus | undefined> {
    try {
      const stats = await fs.promises.stat(file);
      const kind = stats.isFile() ? "file" : stats.isDirectory() ? "directory" : "other";
      return { kind, bytes: stats.size };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  },
  syncDirectory,
  lock: (directory) => lockDirectory(directory),
};

const open = promisify(fs.open);

export async function openNodeFile(
  file: string,
  options: OpenFileOptions,
): Promise<NodeFileHandle> {
  const durable = options.durable && options.access !== "read";
  const flags = accessFlags[options.access] | (durable ? (dataSyncFlag ?? 0) : 0);
  const fd = await open(file, flags, ownerOnly);
  return new NodeFileHandle(fd, durable && dataSyncFlag === undefined);
}

/**
 * Set where the flag makes each write reach the medium. macOS has no such promise behind it, and
 * Windows no such flag: there each write is followed by a sync.
 */
const dataSyncFlag: number | undefined =
  process.platform === "darwin" || process.platform === "win32" ? undefined : fs.constants.O_DSYNC;

const accessFlags = {
  read: fs.constants.O_RDONLY,
  readWrite: fs.constants.O_RDWR,
  create: fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_TRUNC,
};

/** Whoever reads a log or a snapshot reads every key, and the key that signs tokens. */
const ownerOnly = 0o600;

/** Each new name is durable once the directory that holds it is synced. */
async function makeDirectory(directory: string): Promise<void> {
  const full = path.resolve(directory);
  if (await makeMissing(full)) return;
  try {
    // Whoever made it may have been killed before it synced that.
    await syncDirectory(path.dirname(full));
  } catch (error) {
    // Made by someone with more rights, who alone can look after its name.
    if (errnoOf(error) !== "EACCES") throw error;
  }
}

/**
 * Makes `full` and what is missing above it; false when it was there. Not by the recursive mkdir
 * of Node, which never returns where the system says ENOENT below a directory that exists (/proc).
 */
async function makeMissing(full: string): Promise<boolean> {
  const parent = path.dirname(full);
  try {
    if (!(await makeOne(full))) return false;
  } catch (error) {
    if (errnoOf(error) !== "ENOENT" || parent === full) throw error;
    await makeMissing(parent);
    await makeOne(full); // once more, and no further: the parent may not let anything be made
  }
  await syncDirectory(parent);
  return true;
}

/** False when the directory was there. */
async function makeOne(full: string): Promise<boolean> {
  try {
    await fs.promises.mkdir(full);
    return true;
  } catch (error) {
    if (errnoOf(error) !== "EEXIST") throw error;
    if ((await fs.promises.stat(full)).isDirectory()) return false;
    throw error;
  }
}

async function syncDirectory(directory: string): Promise<void> {
  // Windows cannot open a directory, and makes names durable by itself.
  if (process.platform === "win32") return;
  // A bare descriptor here, too: the handles that Yarn puts in place of those of Node cannot sync.
  const handle = new NodeFileHandle(await open(directory, fs.constants.O_RDONLY), false);
  try {
    await handle.sync();
  } catch (error) {
    // Some folders that a virtual machine shares know no such thing; none that keeps names itself says so.
    if (errnoOf(error) !== "EINVAL") throw error;
  } finally {
    await handle.close();
  }
}

/** Ties a log file to its name. */
interface FileGuard {
  /** Throws if the file is no longer at its path. */
  assertLinked(): void;
  onClose(): void;
}

/** A bare descriptor and callbacks: per write, a `FileHandle` of Node costs more than it gives. */
export class NodeFileHandle implements FileHandle {
  #fd: number | undefined;
  #guard: FileGuard | undefined;
  readonly #syncAfterWrite: boolean;

  constructor(fd: number, syncAfterWrite: boolean) {
    this.#fd = fd;
    this.#syncAfterWrite = syncAfterWrite;
  }

  get fd(): number {
    return this.#open();
  }

  /** Whether the file has hard links. */
  get hasOtherNames(): boolean {
    return fs.fstatSync(this.#open()).nlink > 1;
  }

  /** From now on, a write succeeds only if the file still has its name once the bytes are durable. */
  guard(guard: FileGuard): void {
    this.#guard = guard;
  }

  assertLinked(): void {
    this.#guard?.assertLinked();
  }

  async read(
    target: Uint8Array,
    targetOffset: number,
    length: number,
    position: number,
  ): Promise<number> {
    const fd = this.#open();
    return new Promise((resolve, reject) => {
      fs.read(fd, target, targetOffset, length, position, (error, count) => {
        if (error !== null) reject(error);
        else resolve(count);
      });
    });
  }

  write(source: Uint8Array, start: number, end: number, position: number): Promise<void> {
    const written = new Promise<void>((resolve, reject) => {
      const fd = this.#open();
      const writeFrom = (from: number, at: number): void => {
        fs.write(fd, source, from, end - from, at, (error, count) => {
          if (error !== null) reject(error);
          else if (from + count >= end) resolve();
          else if (count === 0) reject(noProgress());
          else writeFrom(from + count, at + count);
        });
      };
      writeFrom(start, position);
    });
    const durable = this.#syncAfterWrite ? written.then(() => this.sync()) : written;
    return this.#guard === undefined ? durable : durable.then(this.#guard.assertLinked);
  }

  async sync(): Promise<void> {
    const fd = this.#open();
    return new Promise((resolve, reject) => {
      // The whole of it, not the data alone: only that reaches the medium on macOS.
      fs.fsync(fd, (error) => (error === null ? resolve() : reject(error)));
    });
  }

  close(): Promise<void> {
    const fd = this.#fd;
    this.#fd = undefined;
    if (fd === undefined) return Promise.resolve();
    this.#guard?.onClose();
    return new Promise((resolve, reject) => {
      fs.close(fd, (error) => (error === null || error === undefined ? resolve() : reject(error)));
    });
  }

  #open(): number {
    if (this.#fd !== undefined) return this.#fd;
    throw Object.assign(new Error("the file is closed"), { code: "EBADF" });
  }
}

function noProgress(): Error {
  return Object.assign(new Error("a write wrote nothing"), { code: "EIO" });
}
