import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";

/** A file system of some MiB, in memory, that can be filled up and made read-only. */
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

  /** Leaves no room for anything. */
  fill(): void {
    const file = openSync(this.#ballast, "w");
    try {
      for (const bytes of [Buffer.alloc(64 * 1024), Buffer.alloc(4096)]) writeAll(file, bytes);
    } finally {
      closeSync(file);
    }
  }

  /** Gives the room back. */
  free(): void {
    rmSync(this.#ballast, { force: true });
  }

  /** From now on nothing can be written; no file may be open for writing. */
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
