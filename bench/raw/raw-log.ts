import { write } from "node:fs";
import { constants, type FileHandle, mkdir, open } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";

/** Batches are sector-aligned, because disks tear writes only between sectors. */
export const sectorBytes = 512;
/** Fits a nonce, sequence number, length, commit index and two checksums. */
export const batchHeaderBytes = 40;

const segmentCount = 4;
const fillBytes = 1024 * 1024;

/**
 * The log of the raw limit: four zero-filled, presynced segments, overwritten in rotation one batch
 * at a time.
 */
export class RawLog {
  readonly #segments: readonly FileHandle[];
  readonly #segmentBytes: number;
  #segment = 0;
  #position = 0;
  #sequence = 0;

  private constructor(segments: readonly FileHandle[], segmentBytes: number) {
    this.#segments = segments;
    this.#segmentBytes = segmentBytes;
  }

  static async create(folder: string, segmentBytes: number): Promise<RawLog> {
    await mkdir(folder, { recursive: true });
    const segments: FileHandle[] = [];
    for (let number = 0; number < segmentCount; number++) {
      segments.push(await preallocated(join(folder, `${number}.segment`), segmentBytes));
    }
    return new RawLog(segments, segmentBytes);
  }

  /**
   * Adds a header to the batch at `slab[start, end)`, pads it to a sector and writes it. `slab`
   * must extend to the next sector boundary. Calls `done` once the batch is durable.
   */
  write(slab: Buffer, start: number, end: number, done: () => void): void {
    this.#sequence += 1;
    slab.writeUInt32LE(end - start, start);
    slab.writeUInt32LE(this.#sequence, start + 4);
    slab.fill(0, start + 8, start + batchHeaderBytes);
    slab.writeUInt32LE(crc32(slab.subarray(start + batchHeaderBytes, end)), start + 32);
    slab.writeUInt32LE(crc32(slab.subarray(start, start + 36)), start + 36);
    const padded = paddedEnd(start, end);
    slab.fill(0, end, padded);
    const length = padded - start;
    if (this.#position + length > this.#segmentBytes) {
      this.#segment = (this.#segment + 1) % this.#segments.length;
      this.#position = 0;
    }
    const { fd } = this.#segments[this.#segment]!;
    write(fd, slab, start, length, this.#position, (error, written) => {
      if (error !== null) throw error;
      if (written !== length) throw new Error(`wrote ${written} of ${length} bytes`);
      done();
    });
    this.#position += length;
  }

  async close(): Promise<void> {
    for (const segment of this.#segments) await segment.close();
  }
}

/** The end offset of a batch after padding to whole sectors. */
export function paddedEnd(start: number, end: number): number {
  return start + Math.ceil((end - start) / sectorBytes) * sectorBytes;
}

async function preallocated(path: string, segmentBytes: number): Promise<FileHandle> {
  const zeros = Buffer.alloc(fillBytes);
  const plain = await open(path, "w");
  try {
    for (let at = 0; at < segmentBytes; at += fillBytes) await plain.write(zeros, 0, fillBytes, at);
    await plain.sync();
  } finally {
    await plain.close();
  }
  // Without O_DSYNC (Windows), the measured writes would not be durable.
  if (constants.O_DSYNC === undefined) throw new Error("O_DSYNC is not supported on this platform");
  return open(path, constants.O_WRONLY | constants.O_DSYNC);
}
