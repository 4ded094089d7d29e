import { type BigIntStats, fstatSync, readlinkSync, statSync } from "node:fs";
import { errnoOf, isMissing } from "../storage-errors.js";

/** Describes how an open file lost its path. */
export type LinkBreak =
  | { readonly kind: "deleted" }
  /** `to` is known on Linux only. */
  | { readonly kind: "moved"; readonly to: string | undefined };

/**
 * Checks that a path still leads to an open file or directory. The check is synchronous because it
 * runs before every acknowledgment, and it reads only data that the kernel caches for open files.
 */
export class FileLink {
  /** Device and inode. No other file can have them while the descriptor is open. */
  readonly id: string;
  readonly #fd: number | undefined;
  readonly #path: string;
  readonly #procPath: string;
  /** The original target of `#procPath`, on Linux. */
  readonly #target: string | undefined;

  /** `path` must not go through a descriptor. Without `fd`, tracks the file now at `path`. */
  constructor(fd: number | undefined, path: string) {
    this.#fd = fd;
    this.#path = path;
    this.#procPath = `/proc/self/fd/${fd}`;
    this.id = idOf(fd === undefined ? statSync(path, asBigInt) : fstatSync(fd, asBigInt));
    const target = fd !== undefined && process.platform === "linux" ? this.#read() : undefined;
    // A file that is already lost must take the slow path.
    this.#target = target !== undefined && this.check() === undefined ? target : undefined;
  }

  /** A path that follows the file wherever it is moved, on systems that have such paths. */
  get descriptorPath(): string | undefined {
    return this.#target === undefined ? undefined : this.#procPath;
  }

  /**
   * Like `check`, but misses a file system that is mounted over the path. On Linux it avoids `stat`,
   * which makes newer kernels record a fresh timestamp in the inode at the next write.
   */
  checkQuickly(): LinkBreak | undefined {
    if (this.#target !== undefined && this.#read() === this.#target) return undefined;
    return this.check();
  }

  /** Returns `undefined` if the path still leads to the file, or if that cannot be determined. */
  check(): LinkBreak | undefined {
    try {
      if (idOf(statSync(this.#path, asBigInt)) === this.id) return undefined;
    } catch (error) {
      if (errnoOf(error) === undefined) throw error;
      // For example, EACCES after the program has dropped its privileges.
      if (!isMissing(error)) return undefined;
    }
    const target = this.#target === undefined ? undefined : this.#read();
    const isUnlinked = this.#fd !== undefined && fstatSync(this.#fd).nlink === 0;
    if (isUnlinked || target?.endsWith(" (deleted)")) return { kind: "deleted" };
    return { kind: "moved", to: target === this.#target ? undefined : target };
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
