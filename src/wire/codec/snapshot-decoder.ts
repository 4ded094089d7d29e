import type { SnapshotRecord } from "../../raft/ports/state-machine.ts";
import { CodecError } from "./codec-error.ts";
import { decodeSnapshotMeta, type SnapshotMeta, snapshotMetaTag } from "./snapshot-meta.ts";
import { decodeSnapshotRecord, snapshotRecordTag } from "./snapshot-records.ts";
import { newerVersion } from "./unknown-field.ts";
import { END_GROUP, FIXED32, uint32Max } from "./wire-type.ts";

/** Limits for a `SnapshotDecoder`. */
export interface SnapshotDecoderOptions {
  /**
   * Maximum record size in bytes. Larger records are rejected before they are buffered.
   * @defaultValue 2^30 + 2^20, enough for the largest value, its key and their framing
   */
  readonly recordBytesMax?: number;
}

/**
 * Incrementally decodes a snapshot file. The file is one `d_engine.common.Snapshot`: the metadata
 * followed by the records, each in a frame of tag, length and body.
 *
 * The decoder is stricter than protobuf where a mistake would lose data. The metadata must come
 * first and only once, and anything from a newer version is rejected with `VERSION_MISMATCH`. Other
 * invalid input throws a `CodecError` with the file offset. After an error, every call rethrows it.
 *
 * Between calls to `push`, the decoder buffers only one incomplete frame. The buffer never exceeds
 * `recordBytesMax` or twice the bytes received for that frame.
 *
 * @example
 * const decoder = new SnapshotDecoder();
 * for await (const piece of file.pieces(256 * 1024)) {
 *   for (const record of decoder.push(piece)) restoration.add(record);
 * }
 * decoder.end();
 */
export class SnapshotDecoder {
  readonly #recordBytesMax: number;
  #meta: SnapshotMeta | undefined;
  #failure: { readonly error: unknown } | undefined;
  /** File offset of the piece being decoded, or of the next piece between calls. */
  #origin = 0;
  #expected: "tag" | "length" | "body" = "tag";
  #varint = 0;
  #varintBytes = 0;
  /** The multiplier for the next byte of the varint. */
  #varintScale = 1;
  #tag = 0;
  #bodyBytes = 0;
  #bodyOffset = 0;
  #body = noBytes;
  #receivedBytes = 0;

  constructor(options: SnapshotDecoderOptions = {}) {
    this.#recordBytesMax = options.recordBytesMax ?? recordBytesMaxDefault;
  }

  /** The snapshot's metadata; `undefined` until enough bytes have been pushed. */
  get meta(): SnapshotMeta | undefined {
    return this.#meta;
  }

  /** Bytes pushed so far. */
  get bytes(): number {
    return this.#origin;
  }

  /**
   * Decodes the next piece, of any size, and returns the records that it completes. Records are
   * views of the piece, so copy any that must outlive it.
   */
  push(piece: Uint8Array): readonly SnapshotRecord[] {
    return this.#guarded(() => {
      const records: SnapshotRecord[] = [];
      let at = 0;
      while (at < piece.length) {
        at =
          this.#expected === "body" ? this.#readBody(piece, at) : this.#readHeaderByte(piece, at);
        if (this.#expected === "body" && this.#bodyBytes === this.#receivedBytes) {
          const record = this.#finishFrame();
          if (record !== undefined) records.push(record);
        }
      }
      this.#origin += piece.length;
      return records;
    });
  }

  /** Call after the last piece. Throws if the file was truncated in the middle of a frame. */
  end(): SnapshotMeta {
    return this.#guarded(() => {
      if (this.#expected !== "tag" || this.#varintBytes > 0) {
        this.#fail("Snapshot", "file ends in the middle of a frame", 0);
      }
      return this.#meta ?? this.#fail("Snapshot.meta", "missing", 0);
    });
  }

  #guarded<T>(read: () => T): T {
    if (this.#failure !== undefined) throw this.#failure.error;
    try {
      return read();
    } catch (error) {
      this.#failure = { error };
      throw error;
    }
  }

  /** Consumes one byte of a frame's tag or length. */
  #readHeaderByte(piece: Uint8Array, at: number): number {
    const byte = piece[at]!;
    this.#varint += (byte & 0x7f) * this.#varintScale;
    this.#varintScale *= 128;
    this.#varintBytes++;
    const isTag = this.#expected === "tag";
    if (byte >= 0x80) {
      if (this.#varintBytes < (isTag ? 5 : 8)) return at + 1;
      this.#fail("Snapshot", `frame ${this.#expected} varint is too long`, at);
    }
    const value = this.#varint;
    this.#varint = 0;
    this.#varintBytes = 0;
    this.#varintScale = 1;
    if (isTag) this.#beginFrame(value, at);
    else this.#beginBody(value, at);
    return at + 1;
  }

  #beginFrame(tag: number, at: number): void {
    const number = Math.floor(tag / 8);
    const wireType = tag % 8;
    const isBroken = tag > uint32Max || number === 0 || wireType > FIXED32;
    if (isBroken || wireType === END_GROUP) this.#fail("Snapshot", `invalid tag ${tag}`, at);
    if (number > 2) throw newerVersion(`the snapshot has field ${number} at byte ${this.#at(at)}`);
    if (tag !== snapshotMetaTag && tag !== snapshotRecordTag) {
      this.#fail(`Snapshot field ${number}`, `unexpected wire type ${wireType}`, at);
    }
    const isMeta = tag === snapshotMetaTag;
    if (isMeta && this.#meta !== undefined)
      this.#fail("Snapshot.meta", "occurs more than once", at);
    if (!isMeta && this.#meta === undefined) {
      this.#fail("Snapshot.meta", "missing before the first record", at);
    }
    this.#tag = tag;
    this.#expected = "length";
  }

  #beginBody(length: number, at: number): void {
    const isMeta = this.#tag === snapshotMetaTag;
    const bound = isMeta ? metaBytesMax : this.#recordBytesMax;
    if (length > bound) {
      const field = isMeta ? "Snapshot.meta" : "Snapshot.data";
      this.#fail(field, `length of ${length} bytes exceeds the limit of ${bound}`, at);
    }
    this.#expected = "body";
    this.#bodyBytes = length;
    this.#bodyOffset = this.#at(at + 1);
    this.#body = noBytes;
    this.#receivedBytes = 0;
  }

  /**
   * Consumes the part of the body that is in this piece, without copying if it is the whole body.
   */
  #readBody(piece: Uint8Array, at: number): number {
    const end = Math.min(piece.length, at + this.#bodyBytes - this.#receivedBytes);
    const part = piece.subarray(at, end);
    if (part.length === this.#bodyBytes) {
      this.#body = part;
    } else {
      this.#ensureCapacity(this.#receivedBytes + part.length);
      this.#body.set(part, this.#receivedBytes);
    }
    this.#receivedBytes += part.length;
    return end;
  }

  /** Grows the buffer only as data arrives, so a corrupt length alone allocates nothing. */
  #ensureCapacity(bytes: number): void {
    if (bytes <= this.#body.length) return;
    const grown = new Uint8Array(Math.min(this.#bodyBytes, bytes * 2));
    grown.set(this.#body.subarray(0, this.#receivedBytes));
    this.#body = grown;
  }

  #finishFrame(): SnapshotRecord | undefined {
    const body = this.#body;
    this.#body = noBytes;
    this.#expected = "tag";
    if (this.#tag === snapshotRecordTag) return decodeSnapshotRecord(body, this.#bodyOffset);
    this.#meta = decodeSnapshotMeta(body, this.#bodyOffset);
    return undefined;
  }

  #at(at: number): number {
    return this.#origin + at;
  }

  #fail(field: string, reason: string, at: number): never {
    throw new CodecError(field, reason, this.#at(at));
  }
}

const noBytes: Uint8Array = new Uint8Array(0);
const recordBytesMaxDefault = 2 ** 30 + 2 ** 20;
/** Far larger than any valid metadata. */
const metaBytesMax = 4096;
