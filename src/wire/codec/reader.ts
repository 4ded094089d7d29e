import { CodecError } from "./codec-error.ts";
import { LimitError } from "./request-limits.ts";
import type { Slab } from "./slab.ts";
import {
  depthMax,
  END_GROUP,
  FIXED32,
  FIXED64,
  LENGTH_DELIMITED,
  START_GROUP,
  uint32Max,
  VARINT,
  varintBytesMax,
} from "./wire-type.ts";

/**
 * Reads protobuf fields from a byte array. It never reads past `limit`, the end of the current
 * message: a field that crosses it is a `CodecError`, even if bytes of an outer message follow. It
 * also rejects known fields with the wrong wire type and integers above 2^53 - 1. Apart from these
 * three checks, it accepts the same input as the generated code.
 */
export class Reader {
  readonly bytes: Uint8Array;
  position = 0;
  limit: number;
  private readonly slab: Slab | undefined;
  private readonly origin: number;
  private depth = 1;
  /** 0 means no limit: the countdown then goes negative and never reaches zero. */
  private fieldsMax = 0;
  /** Reaches zero at the first field over the limit. */
  private fieldCountdown = 0;

  /**
   * Byte fields are copied into `slab` if given, and are views of `bytes` otherwise. `origin` is
   * the offset of `bytes` within a larger input, and is added to offsets in errors.
   */
  constructor(bytes: Uint8Array, slab?: Slab, origin = 0) {
    this.bytes = bytes;
    this.limit = bytes.length;
    this.slab = slab;
    this.origin = origin;
  }

  /** The offset of the next byte within the whole input. */
  get offset(): number {
    return this.origin + this.position;
  }

  /** Makes `tag` throw `LimitError` after `max` more fields, at any depth, including skipped ones. */
  limitFields(max: number): void {
    this.fieldsMax = max;
    this.fieldCountdown = max + 1;
  }

  /** Allows `count` more fields for a list item. The allowance never grows beyond the limit. */
  allowFields(count: number): void {
    if (this.fieldsMax === 0) return;
    this.fieldCountdown = Math.min(this.fieldCountdown + count, this.fieldsMax + 1);
  }

  /** Whether the message being read has another field. */
  hasMore(): boolean {
    return this.position < this.limit;
  }

  /** Reads the next tag, `fieldNumber << 3 | wireType`, of at most 32 bits. */
  tag(message: string): number {
    if (this.position >= this.limit)
      this.fail(message, "unexpected end of message, expected a field");
    if (--this.fieldCountdown === 0) throw new LimitError(message, "fields", this.fieldsMax);
    let tag = this.bytes[this.position]!;
    if (tag < 0x80) this.position++;
    else tag = this.longTag(message);
    if (tag < 8) this.fail(message, "invalid field number 0");
    if ((tag & 7) > FIXED32) this.fail(message, `invalid wire type ${tag & 7}`);
    return tag;
  }

  /** Reads an integer from 0 to 2^53 - 1 and rejects larger values. */
  uint64(field: string): number {
    const bytes = this.bytes;
    const limit = this.limit;
    let position = this.position;
    let value = 0;
    let scale = 1;
    for (let count = 0; count < varintBytesMax; count++) {
      if (position >= limit) this.fail(field, "truncated varint");
      const byte = bytes[position++]!;
      // Exact up to 2^53. Above that, rounding is monotonic, so the range check below still holds.
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) this.fail(field, "exceeds 2^53 - 1");
        this.position = position;
        return value;
      }
      scale *= 0x80;
    }
    return this.fail(field, `varint longer than ${varintBytesMax} bytes`);
  }

  /** Reads a `bool`. Any nonzero value is true. */
  flag(field: string): boolean {
    return this.uint64(field) !== 0;
  }

  /** Reads a `fixed64` from 0 to 2^53 - 1 and rejects larger values. */
  fixed64(field: string): number {
    const rest = this.limit - this.position;
    if (rest < 8) this.fail(field, `expected 8 bytes, only ${rest} left`);
    const low = this.littleEndian32();
    const value = this.littleEndian32() * 2 ** 32 + low;
    // Rounding above 2^53 is monotonic, so the range check still holds.
    if (value > Number.MAX_SAFE_INTEGER) this.fail(field, "exceeds 2^53 - 1");
    return value;
  }

  /** Reads an `sfixed64`, a signed 64-bit integer. */
  signed64(field: string): bigint {
    const rest = this.limit - this.position;
    if (rest < 8) this.fail(field, `expected 8 bytes, only ${rest} left`);
    const low = BigInt(this.littleEndian32());
    return BigInt.asIntN(64, (BigInt(this.littleEndian32()) << 32n) | low);
  }

  /** Reads a varint and keeps its low 32 bits, unsigned, as protobuf does for 32-bit fields. */
  uint32(field: string): number {
    const bytes = this.bytes;
    const limit = this.limit;
    let position = this.position;
    let value = 0;
    for (let count = 0; count < varintBytesMax; count++) {
      if (position >= limit) this.fail(field, "truncated varint");
      const byte = bytes[position++]!;
      if (count < 5) value |= (byte & 0x7f) << (7 * count);
      if (byte < 0x80) {
        this.position = position;
        return value >>> 0;
      }
    }
    return this.fail(field, `varint longer than ${varintBytesMax} bytes`);
  }

  /** Reads a length prefix and checks that the data fits within the message. */
  length(field: string): number {
    // At the limit, fake a continuation byte so that `uint64` reports the truncation.
    let length = this.position < this.limit ? this.bytes[this.position]! : 0x80;
    if (length < 0x80) this.position++;
    else length = this.uint64(field);
    const rest = this.limit - this.position;
    if (length > rest) this.fail(field, `expected ${length} bytes, only ${rest} left`);
    return length;
  }

  /** Reads a bytes field as a view of the input, or as a copy in the slab. */
  byteField(field: string): Uint8Array {
    const length = this.length(field);
    const from = this.position;
    this.position = from + length;
    const view = this.bytes.subarray(from, from + length);
    return this.slab === undefined ? view : this.slab.copy(view);
  }

  /** Narrows `limit` to the nested message that follows. Pass the return value to `leave`. */
  enter(field: string): number {
    const length = this.length(field);
    const outer = this.limit;
    this.limit = this.position + length;
    this.depth++;
    return outer;
  }

  leave(outerLimit: number): void {
    this.limit = outerLimit;
    this.depth--;
  }

  /** Skips an unknown field. Throws if `isKnown`, which means that the wire type is wrong. */
  skipUnknown(message: string, tag: number, isKnown: boolean): void {
    if (isKnown) this.fail(`${message} field ${tag >>> 3}`, `unexpected wire type ${tag & 7}`);
    this.skip(message, tag, depthMax - this.depth);
  }

  fail(field: string, reason: string): never {
    throw new CodecError(field, reason, this.offset);
  }

  private littleEndian32(): number {
    let value = 0;
    for (let shift = 0; shift < 32; shift += 8) value |= this.bytes[this.position++]! << shift;
    return value >>> 0;
  }

  private longTag(message: string): number {
    const start = this.position;
    const tag = this.uint64(message);
    // A tag has at most five bytes, even if zero padding keeps its value small.
    if (this.position - start > 5 || tag > uint32Max) this.fail(message, "tag exceeds 32 bits");
    return tag;
  }

  private skip(message: string, tag: number, groupsLeft: number): void {
    switch (tag & 7) {
      case VARINT:
        this.uint32(message);
        return;
      case FIXED64:
        this.advance(message, 8);
        return;
      case FIXED32:
        this.advance(message, 4);
        return;
      case LENGTH_DELIMITED:
        this.advance(message, this.length(message));
        return;
      case START_GROUP:
        this.skipGroup(message, tag >>> 3, groupsLeft);
        return;
      default:
        this.fail(message, `end of group ${tag >>> 3} without a matching start`);
    }
  }

  private skipGroup(message: string, fieldNumber: number, groupsLeft: number): void {
    if (groupsLeft <= 0) this.fail(message, `nested deeper than ${depthMax}`);
    for (;;) {
      const tag = this.tag(message);
      if ((tag & 7) !== END_GROUP) {
        this.skip(message, tag, groupsLeft - 1);
        continue;
      }
      if (tag >>> 3 === fieldNumber) return;
      this.fail(message, `group ${fieldNumber} closed by the end tag of group ${tag >>> 3}`);
    }
  }

  private advance(message: string, count: number): void {
    const rest = this.limit - this.position;
    if (count > rest) this.fail(message, `expected ${count} bytes, only ${rest} left`);
    this.position += count;
  }
}
