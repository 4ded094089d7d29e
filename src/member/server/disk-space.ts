import { type StatsFs, statfsSync } from "node:fs";
import { files } from "../../platform/threads/files.ts";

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
  /** Receives the result of each `look`, unless `measure` has returned a newer one. @internal */
  onReading: ((reading: DiskSpaceReading | undefined) => void) | undefined;
  readonly #directory: string | undefined;
  readonly #nowMs: () => number;
  #latest: (DiskSpaceReading & { readonly atMs: number }) | undefined;
  #refreshing = false;
  #measurements = 0;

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
    const measurements = this.#measurements;
    // A failure just means no reading. Log writes will surface any real disk problem.
    const reading = await files.statfs(this.#directory).then(readingOf, () => undefined);
    this.#refreshing = false;
    this.#latest = reading && { ...reading, atMs: this.#nowMs() };
    if (measurements === this.#measurements) this.onReading?.(reading);
  }

  /** Measures synchronously, to decide whether a write is admitted. @internal */
  measure(): DiskSpaceReading | undefined {
    this.#measurements += 1;
    try {
      return this.#directory === undefined ? undefined : readingOf(statfsSync(this.#directory));
    } catch {
      return undefined; // as in `look`
    }
  }
}

/** Some FUSE file systems report zeros, which must not count as a full disk. */
function readingOf({ bavail, blocks, bsize }: StatsFs): DiskSpaceReading | undefined {
  return blocks === 0 ? undefined : { freeBytes: bavail * bsize, sizeBytes: blocks * bsize };
}
