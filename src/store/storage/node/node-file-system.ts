import * as fs from "node:fs";
import * as path from "node:path";
import { thisPlatform } from "../../../platform/this-platform.ts";
import type { Priority } from "../../../platform/threads/call-thread.ts";
import { DiskSpeed } from "../../../platform/threads/disk-speed.ts";
import { writeLone } from "../../../platform/threads/file-calls.ts";
import { descriptors, files } from "../../../platform/threads/files.ts";
import { refuseGarbledPath } from "../../../platform/user-files/typed-path.ts";
import type {
  BlockingFile,
  FileHandle,
  FileStatus,
  FileSystem,
  OpenFileOptions,
} from "../file-system.ts";
import { errnoOf } from "../storage-errors.ts";
import { lockDirectory } from "./directory-lock.ts";

/** The real file system. It is stateless, so one instance serves the whole process. */
export const nodeFileSystem: FileSystem = {
  open: openNodeFile,
  openBlocking,
  rename: (from, to) => whenFree(() => files.rename(from, to)),
  unlink: (file) => whenFree(() => files.unlink(file)),
  readdir: (directory) => whenFree(() => files.readdir(directory)),
  mkdir: makeDirectory,
  async rmdir(directory: string): Promise<void> {
    await whenFree(() => files.rmdir(directory));
    await syncDirectory(path.dirname(directory));
  },
  async stat(file: string): Promise<FileStatus | undefined> {
    try {
      const stats = await whenFree(() => files.stat(file));
      const kind = stats.isFile() ? "file" : stats.isDirectory() ? "directory" : "other";
      const platform = thisPlatform();
      return {
        kind,
        bytes: stats.size,
        origin: platform.fileOrigin(stats),
        originIsChangeTime: platform.originIsChangeTime(stats),
        inode: String(stats.ino),
      };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  },
  freeBytes,
  syncDirectory,
  lock: (directory) => lockDirectory(directory),
};

/** See `FileSystem.freeBytes`. */
export function freeBytes(file: string): number | undefined {
  try {
    const { blocks, bfree, bavail, bsize } = fs.statfsSync(file);
    // Some FUSE file systems report zeros. Root may also use the reserved blocks.
    return blocks === 0 ? undefined : (process.geteuid?.() === 0 ? bfree : bavail) * bsize;
  } catch (error) {
    // The figure is only advice. If the disk is broken or gone, the next write reports that.
    if (errnoOf(error) === undefined) throw error;
    return undefined;
  }
}

function whenFree<T>(operation: () => Promise<T>): Promise<T> {
  return thisPlatform().whenFree(operation);
}

export async function openNodeFile(
  file: string,
  options: OpenFileOptions,
): Promise<NodeFileHandle> {
  const { dataSyncFlag } = thisPlatform();
  const durable = options.durable && options.access !== "read";
  const flags = accessFlags[options.access] | (durable ? (dataSyncFlag ?? 0) : 0);
  const fd = await whenFree(() => descriptors.open(file, flags, ownerOnly));
  const priority = durable ? "log" : options.isBackground ? "background" : "normal";
  return new NodeFileHandle(fd, durable && dataSyncFlag === undefined, priority);
}

/** See `FileSystem.openBlocking`. */
export function openBlocking(file: string): BlockingFile {
  const fd = thisPlatform().whenFreeSync(() => fs.openSync(file, accessFlags.read));
  return {
    read(target, position) {
      let filled = 0;
      while (filled < target.length) {
        const count = fs.readSync(fd, target, filled, target.length - filled, position + filled);
        if (count === 0) break;
        filled += count;
      }
      return filled;
    },
    close: () => fs.closeSync(fd),
  };
}

const accessFlags = {
  read: fs.constants.O_RDONLY,
  readWrite: fs.constants.O_RDWR,
  create: fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_TRUNC,
};

/**
 * Owner-only file mode, because logs and snapshots contain every key, including the token signing
 * key.
 */
const ownerOnly = 0o600;

/** Creates a directory and syncs the parent of each new directory, which makes it durable. */
async function makeDirectory(directory: string): Promise<void> {
  refuseGarbledPath(directory);
  const full = path.resolve(directory);
  if (await makeMissing(full)) return;
  try {
    // The process that created it may have been killed before syncing the parent.
    await syncDirectory(path.dirname(full));
  } catch (error) {
    // A more privileged user created the directory, and only that user can sync its parent.
    if (errnoOf(error) !== "EACCES") throw error;
  }
}

/**
 * Creates `full` and any missing parents, and returns `false` if it already existed. Node's
 * recursive mkdir is avoided because it never returns if the system reports ENOENT under an
 * existing directory, as in /proc.
 */
async function makeMissing(full: string): Promise<boolean> {
  const parent = path.dirname(full);
  try {
    if (!(await makeOne(full))) return false;
  } catch (error) {
    if (errnoOf(error) !== "ENOENT" || parent === full) throw error;
    await makeMissing(parent);
    await makeOne(full); // retry only once, because the parent may not allow any new entries
  }
  await syncDirectory(parent);
  return true;
}

/** Returns `false` if the directory already existed. */
async function makeOne(full: string): Promise<boolean> {
  try {
    await files.mkdir(full);
    return true;
  } catch (error) {
    if (errnoOf(error) !== "EEXIST") throw error;
    if ((await files.stat(full)).isDirectory()) return false;
    throw error;
  }
}

async function syncDirectory(directory: string): Promise<void> {
  const fd = await thisPlatform().openForSync(directory);
  if (fd === undefined) return;
  const handle = new NodeFileHandle(fd, false);
  try {
    await handle.sync();
  } catch (error) {
    // Some shared folders in virtual machines do not support syncing a directory. Real file systems
    // never return EINVAL here, or EISDIR, which is what Windows calls it.
    if (errnoOf(error) !== "EINVAL" && errnoOf(error) !== "EISDIR") throw error;
  } finally {
    await handle.close();
  }
}

/** Checks that a log file is still at its path. */
interface FileGuard {
  /** Throws if the file is no longer at its path. */
  assertLinked(): void;
  onClose(): void;
}

const speeds = new WeakMap<object, DiskSpeed>();

/** An open file. Its calls do not use the thread pool of Node.js (rule: own-threads). */
export class NodeFileHandle implements FileHandle {
  #fd: number | undefined;
  #guard: FileGuard | undefined;
  readonly #syncAfterWrite: boolean;
  readonly #priority: Priority;
  /** Calls in flight. They delay `close`, or a queued call might reach the next file with this number. */
  #calls = 0;
  #onIdle: (() => void) | undefined;

  constructor(fd: number, syncAfterWrite: boolean, priority: Priority = "normal") {
    this.#priority = priority;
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

  /**
   * From now on, a write succeeds only if the file is still at its path once the bytes are durable.
   */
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
    const fd = this.#enter();
    try {
      const wanted = target.subarray(targetOffset, targetOffset + length);
      let filled = 0;
      while (filled < length) {
        const count = await descriptors.read(fd, wanted.subarray(filled), position + filled);
        if (count === 0) break;
        filled += count;
      }
      return filled;
    } finally {
      this.#leave();
    }
  }

  write(source: Uint8Array, start: number, end: number, position: number): Promise<void> {
    return this.#write(source, start, end, position, undefined);
  }

  /** @internal */
  writeLone(source: Uint8Array, end: number, position: number, log: object): Promise<void> {
    if (this.#syncAfterWrite) return this.write(source, 0, end, position);
    if (!speeds.has(log)) speeds.set(log, new DiskSpeed());
    return this.#write(source, 0, end, position, speeds.get(log));
  }

  async #write(
    source: Uint8Array,
    start: number,
    end: number,
    position: number,
    speed: DiskSpeed | undefined,
  ): Promise<void> {
    const fd = this.#enter();
    try {
      for (let from = start; from < end;) {
        const rest = source.subarray(from, end);
        const at = position + from - start;
        const count = await (speed === undefined
          ? descriptors.write(fd, rest, at, this.#priority)
          : writeLone(fd, rest, at, speed));
        if (count === 0) throw noProgress();
        from += count;
      }
      if (this.#syncAfterWrite) await descriptors.fsync(fd, this.#priority);
      this.#guard?.assertLinked();
    } finally {
      this.#leave();
    }
  }

  async sync(): Promise<void> {
    // Use fsync rather than fdatasync, because only fsync reaches the disk on macOS.
    await descriptors.fsync(this.#enter(), this.#priority).finally(() => this.#leave());
  }

  async close(): Promise<void> {
    const fd = this.#fd;
    this.#fd = undefined;
    if (fd === undefined) return;
    this.#guard?.onClose();
    if (this.#calls > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    await descriptors.close(fd);
  }

  #enter(): number {
    const fd = this.#open();
    this.#calls += 1;
    return fd;
  }

  #leave(): void {
    this.#calls -= 1;
    if (this.#calls === 0) this.#onIdle?.();
  }

  #open(): number {
    if (this.#fd !== undefined) return this.#fd;
    throw Object.assign(new Error("the file is closed"), { code: "EBADF" });
  }
}

function noProgress(): Error {
  return Object.assign(new Error("the write made no progress"), { code: "EIO" });
}
