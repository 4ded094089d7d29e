import { statfs } from "node:fs/promises";

export interface DiskSpaceReading {
  /** Bytes available to an unprivileged process. */
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** Readings older than this are discarded as stale. */
const staleMs = 120_000;

/**
 * Reports free space on a data directory's file system. Each read returns the previous result and
 * starts a refresh, so that a hung file system never blocks the caller.
 */
export class DiskSpace {
  readonly #directory: string | undefined;
  readonly #nowMs: () => number;
  #latest: (DiskSpaceReading & { readonly atMs: number }) | undefined;
  #refreshing = false;

  /** Without a directory, there are no readings. */
  constructor(directory: string | undefined, nowMs: () => number) {
    this.#directory = directory;
    this.#nowMs = nowMs;
    void this.look();
  }

  /** Returns `undefined` before the first result, or if the last one is over two minutes old. */
  read(): DiskSpaceReading | undefined {
    void this.look();
    const latest = this.#latest;
    return latest === undefined || this.#nowMs() - latest.atMs > staleMs ? undefined : latest;
  }

  /** Refreshes the reading; never rejects. Does nothing if a refresh is already in flight. */
  async look(): Promise<void> {
    if (this.#refreshing || this.#directory === undefined) return;
    this.#refreshing = true;
    try {
      const { bavail, blocks, bsize } = await statfs(this.#directory);
      this.#latest = { freeBytes: bavail * bsize, sizeBytes: blocks * bsize, atMs: this.#nowMs() };
    } catch {
      // Just report no reading. Log writes will surface any real disk problem.
      this.#latest = undefined;
    } finally {
      this.#refreshing = false;
    }
  }
}
