import { closeSync, openSync, readSync } from "node:fs";

/**
 * Reads the main thread's CPU time in milliseconds, at the kernel's clock resolution. Linux only.
 */
export class ThreadClock {
  readonly #file: number | undefined = openSchedule();
  readonly #buffer = Buffer.alloc(128);

  cpuMs(): number | undefined {
    if (this.#file === undefined) return undefined;
    const length = readSync(this.#file, this.#buffer, 0, this.#buffer.length, 0);
    return Number(this.#buffer.toString("latin1", 0, length).split(" ")[0]) / 1e6;
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
  }
}

function openSchedule(): number | undefined {
  try {
    return openSync(`/proc/self/task/${process.pid}/schedstat`, "r");
  } catch {
    return undefined; // not Linux
  }
}
