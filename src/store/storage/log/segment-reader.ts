import type { FileHandle } from "../file-system.ts";
import { SECTOR_BYTES } from "../format/log-format.ts";
import { naming } from "../storage-errors.ts";

/** Reads a file sequentially through a reused buffer. Each `load` invalidates earlier views. */
export class SegmentReader {
  readonly path: string;
  readonly #file: FileHandle;
  readonly #end: () => number;
  #buffer: Uint8Array;
  #start = 0;
  #length = 0;

  /**
   * `end` returns the offset up to which the file may be read now. Bytes beyond it may still be
   * written, so buffering them would cache stale data. Readers that are used one at a time may
   * share `buffer`.
   */
  constructor(path: string, file: FileHandle, end: () => number, buffer: Uint8Array) {
    this.path = path;
    this.#file = file;
    this.#end = end;
    this.#buffer = buffer;
  }

  /** Whether these bytes are loaded, so that `view` can be called. */
  has(offset: number, length: number): boolean {
    return offset >= this.#start && offset + length <= this.#start + this.#length;
  }

  /** Bytes `[offset, offset + length)`, which must be loaded. */
  view(offset: number, length: number): Uint8Array {
    const from = offset - this.#start;
    return this.#buffer.subarray(from, from + length);
  }

  /** How many loaded bytes follow `offset`. */
  loadedFrom(offset: number): number {
    return Math.max(0, this.#start + this.#length - offset);
  }

  /** Fills the buffer with at least `length` bytes from `offset`, which must lie before the end. */
  async load(offset: number, length: number): Promise<void> {
    if (length > this.#buffer.length) this.#buffer = new Uint8Array(length);
    const wanted = Math.min(this.#buffer.length, this.#end() - offset);
    this.#start = offset;
    this.#length = 0;
    await naming("reading", this.path, async () => {
      while (this.#length < wanted) {
        const rest = wanted - this.#length;
        const count = await this.#file.read(
          this.#buffer,
          this.#length,
          rest,
          offset + this.#length,
        );
        // If the file is shorter than `stat` reported, treat the missing bytes as zeros.
        if (count === 0) this.#buffer.fill(0, this.#length, wanted);
        this.#length += count === 0 ? rest : count;
      }
    });
  }
}

/** Large enough that reading costs less than verifying the data. */
export const READ_BUFFER_BYTES = 4 * 1024 * 1024;

/** Enough for the batches that a busy node writes. A larger batch gets its own buffer. */
const readBufferBytesMin = 1024 * 1024;

/**
 * Allocates a buffer for reading files of up to `fileBytes` bytes. It is much smaller than the
 * file, because touching fresh memory is several times slower than reusing memory.
 */
export function readBuffer(fileBytes: number): Uint8Array {
  const part = Math.min(READ_BUFFER_BYTES, Math.max(readBufferBytesMin, Math.ceil(fileBytes / 16)));
  return new Uint8Array(Math.min(part, Math.max(fileBytes, SECTOR_BYTES)));
}
