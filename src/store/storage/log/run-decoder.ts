import { EngineError } from "../../../base/errors.ts";
import type { Entry } from "../../../raft/entry.ts";
import { CodecError, UnknownChangeError } from "../../../wire/codec/codec-error.ts";
import { decodeEntry } from "../../../wire/codec/entry-decoder.ts";
import { plainEntry } from "../../../wire/codec/plain-entry.ts";
import type { Slab } from "../../../wire/codec/slab.ts";
import { getUint32 } from "../format/little-endian.ts";
import { ENTRY_LENGTH_BYTES, getRunHead, RUN_HEAD_BYTES } from "../format/records.ts";
import { dataCorruption } from "../storage-errors.ts";

/** A batch with valid checksums, and where it was read. */
export interface StoredBatch {
  readonly path: string;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Decodes the entries of one run, and checks them against the head of the run. */
export class RunDecoder {
  readonly #batch: StoredBatch;
  readonly #term: number;
  readonly #lastIndex: number;
  readonly #end: number;

  /** `runOffset` is the offset of the run's head within the batch. */
  constructor(batch: StoredBatch, runOffset: number) {
    const { first, count, term, byteLength } = getRunHead(batch.bytes, runOffset);
    this.#batch = batch;
    this.#term = term;
    this.#lastIndex = first + count - 1;
    this.#end = runOffset + RUN_HEAD_BYTES + byteLength;
  }

  /**
   * Decodes entry `index` from the bytes [`start`, `end`) of the batch. Its command is a view of
   * the batch, or a copy in `slab`.
   *
   * @throws EngineError `DATA_CORRUPTION`, or `VERSION_MISMATCH` for an unknown membership change
   */
  decode(index: number, start: number, end: number, slab?: Slab): Entry {
    if (index === this.#lastIndex ? end !== this.#end : end >= this.#end) {
      throw this.#damage(`the length of entry ${index} does not fit its batch`);
    }
    const entry =
      plainEntry(this.#batch.bytes, start, end, slab) ?? this.#decodeAny(index, start, end, slab);
    if (entry.index === index && entry.term === this.#term) return entry;
    throw this.#damage(
      `expected entry ${index} of term ${this.#term}, found entry ${entry.index} of term ${entry.term}`,
    );
  }

  #decodeAny(index: number, start: number, end: number, slab: Slab | undefined): Entry {
    const { path, offset, bytes } = this.#batch;
    try {
      return decodeEntry(bytes.subarray(start, end), slab);
    } catch (cause) {
      if (cause instanceof CodecError) {
        throw this.#damage(`entry ${index} cannot be decoded: ${cause.message}`);
      }
      if (!(cause instanceof UnknownChangeError)) throw cause;
      const message = `${path} at byte ${offset}, entry ${index}: ${cause.message}`;
      throw new EngineError("VERSION_MISMATCH", message, { cause });
    }
  }

  #damage(what: string): Error {
    return dataCorruption(this.#batch.path, this.#batch.offset, what);
  }
}

/** Throws like `RunDecoder.decode` unless every entry of the run can be read. */
export function checkRun(batch: StoredBatch, runOffset: number): void {
  const decoder = new RunDecoder(batch, runOffset);
  const { first, count } = getRunHead(batch.bytes, runOffset);
  let end = runOffset + RUN_HEAD_BYTES;
  for (let index = first; index < first + count; index++) {
    const start = end + ENTRY_LENGTH_BYTES;
    end = start + getUint32(batch.bytes, end);
    decoder.decode(index, start, end);
  }
}
