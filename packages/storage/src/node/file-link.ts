import { type BigIntStats, fstatSync, readlinkSync, statSync } from "node:fs";
import { errnoOf, isMissing } from "../storage-errors.js";

/** How a file has lost its path since it was opened. */
export type LinkBreak =
  | { readonly kind: "deleted" }
  /** `to` is known on Linux only. */
  | { readonly kind: "moved"; readonly to: string | undefined };

/**
 * The connection between an open file or directory and its path. The check is synchronous because it
 * runs before every acknowledgment; it reads only what the kernel caches for an open file.
 */
export class FileLink {
  /** Device and inode. No other file can have them while the descriptor is open. */
  readonly id: string;
  readonly #fd: number | undefined;
  readonly #path: string;
  readonly #procPath: string;
  /** The original target of `#procPath`, on Linux. */
  readonly #target: string | undefined;

  /** `path` must not lead through a descriptor. Without `fd`, the file at `path` is meant. */
  constructor(fd: number | undefined, path: string) {
    this.#fd = fd;
    this.#path = path;
    this.#procPath = `/proc/self/fd/${fd}`;
    this.id = idOf(fd === undefined ? statSync(path, asBigInt) : fstatSync(fd, asBigInt));
    const target = fd !== undefined && process.platform === "linux" ? this.#read() : undefined;
    // A file that is lost already must take the slow path.
    this.#target = target !== undefined && this.check() === undefined ? target : undefined;
  }

  /** A path that leads to the file wherever it is moved, if the system has such paths. */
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

  /** `undefined` if the path still leads to the file, or if that cannot be determined. */
  check(): LinkBreak | undefined {
    try {
      if (idOf(statSync(this.#path, asBigInt)) === this.id) return undefined;
    } catch (error) {
      if (errnoOf(error) === undefined) throw error;
      // EACCES, say, after the program has dropped its privileges.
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
