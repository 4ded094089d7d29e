import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, rmSync, statSync, truncateSync, writeSync } from "node:fs";
import { join } from "node:path";

/** A small tmpfs that can be filled up or made read-only. */
export class SmallDisk implements Disposable {
  readonly path: string;
  #isMounted = true;
  readonly #atExit = (): void => this[Symbol.dispose]();

  constructor(path: string, mebibytes: number) {
    this.path = path;
    mkdirSync(path, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${mebibytes}m`, "none", path]);
    process.once("exit", this.#atExit);
  }

  /** Uses up all free space but `leftBytes`. */
  fill(leftBytes = 0): void {
    const file = openSync(this.#ballast, "w");
    try {
      for (const bytes of [Buffer.alloc(64 * 1024), Buffer.alloc(4096)]) writeAll(file, bytes);
    } finally {
      closeSync(file);
    }
    truncateSync(this.#ballast, statSync(this.#ballast).size - leftBytes);
  }

  /** Frees the space taken by `fill`. */
  free(): void {
    rmSync(this.#ballast, { force: true });
  }

  /** Remounts read-only. No file may be open for writing. */
  protect(): void {
    execFileSync("mount", ["-o", "remount,ro", this.path]);
  }

  [Symbol.dispose](): void {
    process.off("exit", this.#atExit);
    if (!this.#isMounted) return;
    this.#isMounted = false;
    execFileSync("umount", ["--lazy", this.path]);
  }

  get #ballast(): string {
    return join(this.path, "ballast");
  }
}

function writeAll(file: number, bytes: Buffer): void {
  try {
    for (;;) writeSync(file, bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  }
}
