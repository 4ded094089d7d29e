import { type BigIntStats, fstatSync, readlinkSync } from "node:fs";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { errnoOf, isMissing } from "../storage-errors.ts";

/** Describes why an open file is no longer at its path. */
export type LinkBreak =
  | { readonly kind: "deleted" }
  /** `to` is known on Linux only. */
  | { readonly kind: "moved"; readonly to: string | undefined };

/**
 * Checks that a path still leads to an open file or directory. The check is synchronous because it
 * runs before every acknowledgment, and it reads only data that the kernel caches for open files.
 */
export class FileLink {
  /** The device and inode numbers. No other file can have them while the descriptor is open. */
  readonly id: string;
  readonly #fd: number | undefined;
  readonly #isPinned: boolean;
  readonly #path: string;
  readonly #procPath: string;
  /** The original target of `#procPath`, on Linux. */
  readonly #target: string | undefined;

  /**
   * `path` must not be a `/proc/self/fd` path. Without `fd`, tracks the file that is currently at
   * `path`.
   */
  constructor(fd: number | undefined, path: string) {
    this.#fd = fd;
    this.#path = path;
    this.#procPath = `/proc/self/fd/${fd}`;
    const { hasProc, pinsByDescriptor } = thisPlatform();
    // Some versions of Node.js for Windows report different devices for a path and a descriptor.
    this.#isPinned = fd !== undefined && pinsByDescriptor;
    this.id = idOf(this.#isPinned ? fstatSync(fd!, asBigInt) : filesSync.stat(path, asBigInt));
    const target = fd !== undefined && hasProc ? this.#read() : undefined;
    // If the file is already gone from its path, later checks must use the slow method.
    this.#target = target !== undefined && this.check() === undefined ? target : undefined;
  }

  /** A path that follows the file wherever it is moved, on systems that have such paths. */
  get descriptorPath(): string | undefined {
    return this.#target === undefined ? undefined : this.#procPath;
  }

  /**
   * Like `check`, but does not detect a file system that is mounted over the path. On Linux it
   * avoids `stat`, because after a `stat`, newer kernels record a fresh timestamp in the inode at
   * the next write. `access` would be as cheap, but misses another file at the same path.
   */
  checkQuickly(): LinkBreak | undefined {
    if (this.#target !== undefined && this.#read() === this.#target) return undefined;
    return this.check();
  }

  /** Reports whether the file was deleted or replaced. `undefined` means intact or unknown. */
  check(): LinkBreak | undefined {
    // Windows may keep the name of a deleted file for as long as it is open.
    if (!this.#isPinned && this.#isUnlinked()) return { kind: "deleted" };
    try {
      if (idOf(filesSync.stat(this.#path, asBigInt)) === this.id) return undefined;
    } catch (error) {
      if (errnoOf(error) === undefined) throw error;
      // For example, EACCES after the program has dropped its privileges.
      if (!isMissing(error)) return undefined;
    }
    const target = this.#target === undefined ? undefined : this.#read();
    if (this.#isUnlinked() || target?.endsWith(" (deleted)")) return { kind: "deleted" };
    return { kind: "moved", to: target === this.#target ? undefined : target };
  }

  #isUnlinked(): boolean {
    return this.#fd !== undefined && fstatSync(this.#fd).nlink === 0;
  }

  #read(): string | undefined {
    try {
      return readlinkSync(this.#procPath);
    } catch {
      // /proc is not mounted, or the runtime does not allow it.
      return undefined;
    }
  }
}

const asBigInt = { bigint: true } as const;

function idOf({ dev, ino }: BigIntStats): string {
  return `${dev}-${ino}`;
}
