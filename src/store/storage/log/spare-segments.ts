import { errnoOf, naming } from "../storage-errors.ts";
import type { LogContext } from "./log-context.ts";
import type { HeldSegment } from "./segment.ts";
import { spareName } from "./segment-name.ts";
import { isUsableSize } from "./segment-sizes.ts";

/** A purged segment file. Its contents are arbitrary. */
export interface Spare {
  readonly ordinal: number;
  readonly bytes: number;
}

/** Limits the spares that are kept, in addition to `spareSegmentsMax`. */
export interface SpareLimits {
  readonly totalBytes: number;
  /** The size of a new segment. Spares that differ much from it are deleted. */
  readonly segmentBytes: number;
}

/** Purged segments that are kept for reuse, which avoids zero-filling new files. */
export class SpareSegments {
  readonly #context: LogContext;
  /** Oldest first. */
  #spares: Spare[];

  constructor(context: LogContext, spares: readonly Spare[]) {
    this.#context = context;
    this.#spares = [...spares];
  }

  get count(): number {
    return this.#spares.length;
  }

  get bytes(): number {
    return this.#spares.reduce((sum, spare) => sum + spare.bytes, 0);
  }

  /** Turns a purged segment into a spare, or deletes it. Durable when the promise resolves. */
  async add(segment: HeldSegment, limits: SpareLimits): Promise<void> {
    const { directory, fileSystem, spareSegmentsMax } = this.#context;
    const { ordinal, bytes, path } = segment;
    await naming("purging", path, async () => {
      await this.#trim(limits);
      const keep = this.count < spareSegmentsMax && this.#admits(bytes, this.bytes, limits);
      await segment.file.close();
      // The file is already gone if an earlier attempt failed at the sync.
      await ifExists(keep ? fileSystem.rename(path, this.#path(ordinal)) : fileSystem.unlink(path));
      await fileSystem.syncDirectory(directory);
      if (keep) this.#spares.push({ ordinal, bytes });
    });
  }

  /**
   * Passes the oldest spare of at least `bytesMin` to `rename`, and returns its size, or `undefined`
   * if there is none. Smaller spares before it are deleted, which frees space for a new file.
   */
  async reuse(
    bytesMin: number,
    rename: (path: string) => Promise<void>,
  ): Promise<number | undefined> {
    for (let spare = this.#spares.shift(); spare !== undefined; spare = this.#spares.shift()) {
      const path = this.#path(spare.ordinal);
      try {
        // Spares hold no data, so it is harmless if a cleanup job has deleted them.
        if (spare.bytes < bytesMin) await ifExists(this.#context.fileSystem.unlink(path));
        else if (await ifExists(rename(path))) return spare.bytes;
      } catch (error) {
        this.#spares.unshift(spare);
        throw error;
      }
    }
    return undefined;
  }

  /** Deletes all spares. They hold no data, so it is harmless if a crash brings some back. */
  clear(): Promise<void> {
    const trim = () => this.#trim({ totalBytes: 0, segmentBytes: 0 });
    return naming("removing spare files from", this.#context.directory, trim);
  }

  /** Deletes the spares that were kept under earlier limits. */
  async #trim(limits: SpareLimits): Promise<void> {
    const all = this.#spares;
    const surplus: Spare[] = [];
    let keptBytes = 0;
    this.#spares = [];
    for (const spare of all) {
      const keep = this.#admits(spare.bytes, keptBytes, limits);
      (keep ? this.#spares : surplus).push(spare);
      if (keep) keptBytes += spare.bytes;
    }
    for (const { ordinal } of surplus) {
      await ifExists(this.#context.fileSystem.unlink(this.#path(ordinal)));
    }
  }

  #admits(bytes: number, keptBytes: number, { totalBytes, segmentBytes }: SpareLimits): boolean {
    const isSimilar = bytes >= segmentBytes / 4 && bytes <= segmentBytes * 2;
    return isSimilar && isUsableSize(this.#context, bytes) && keptBytes + bytes <= totalBytes;
  }

  #path(ordinal: number): string {
    return `${this.#context.directory}/${spareName(ordinal)}`;
  }
}

/** Waits for an operation on a file, and returns false if there was no such file. */
export async function ifExists(operation: Promise<void>): Promise<boolean> {
  try {
    await operation;
    return true;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return false;
    throw error;
  }
}
