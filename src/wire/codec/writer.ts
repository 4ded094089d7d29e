import { invariant } from "../../base/invariant.ts";
import { CodecError } from "./codec-error.ts";
import { uint32Max, varintSize } from "./wire-type.ts";

/**
 * Appends encoded fields to a byte array. Call `ensure` once per message to reserve space. The
 * other methods do not check capacity, so a message costs one comparison instead of one per byte.
 *
 * The writer owns `bytes` until the caller takes them. Growing copies the contents to a new array.
 */
export class Writer {
  bytes: Uint8Array;
  /** The offset of the next byte. Callers may reset it to reuse the array. */
  position = 0;

  constructor(bytes: Uint8Array = new Uint8Array(initialBytes)) {
    this.bytes = bytes;
  }

  /** Reserves space for `count` more bytes. */
  ensure(count: number): void {
    const needed = this.position + count;
    if (needed <= this.bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.bytes.length * 2));
    grown.set(this.bytes.subarray(0, this.position));
    this.bytes = grown;
  }

  /** Writes one byte, such as the tag for field numbers 1 to 15. */
  byte(value: number): void {
    this.bytes[this.position++] = value;
  }

  /** Writes a varint. The caller must have checked that it is an integer from 0 to 2^53 - 1. */
  varint(value: number): void {
    const bytes = this.bytes;
    let position = this.position;
    let rest = value;
    while (rest > 0x7fff_ffff) {
      // Bitwise operators would truncate the value to 32 bits.
      bytes[position++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    while (rest > 0x7f) {
      bytes[position++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    bytes[position++] = rest;
    this.position = position;
  }

  /** Writes a one-byte tag and a varint, such as a length. */
  tagged(tag: number, value: number): void {
    this.bytes[this.position++] = tag;
    if (value < 0x80) this.bytes[this.position++] = value;
    else this.varint(value);
  }

  /**
   * Starts a nested message with a one-byte tag, whose size need not be known. Pass the return value
   * to `close`. Sizing each message again at every level around it would cost more.
   */
  open(tag: number): number {
    this.bytes[this.position] = tag;
    this.position += 2;
    return this.position;
  }

  /** Writes the length of the message that began at `from`, moving it if one byte is too little. */
  close(from: number): void {
    const length = this.position - from;
    if (length < 0x80) {
      this.bytes[from - 1] = length;
      return;
    }
    this.bytes.copyWithin(from - 1 + varintSize(length), from, this.position);
    this.position = from - 1;
    this.varint(length);
    this.position += length;
  }

  /** Writes bytes without a tag or length. */
  raw(source: Uint8Array): void {
    this.bytes.set(source, this.position);
    this.position += source.length;
  }

  /**
   * Writes a 64-bit field with a one-byte tag, omitting zero as proto3 does. Throws `CodecError`
   * unless the value is an integer from 0 to 2^53 - 1.
   */
  uint64Field(tag: number, value: number, field: string): void {
    if (value === 0) return;
    checkUint64(value, field);
    this.tagged(tag, value);
  }

  /** Like `uint64Field`, but takes a tag of any length and writes zero too, to mark presence. */
  presentUint64Field(tag: number, value: number, field: string): void {
    checkUint64(value, field);
    this.varint(tag);
    this.varint(value);
  }

  /** Like `uint64Field`, but accepts a tag of any length. */
  longTagUint64Field(tag: number, value: number, field: string): void {
    if (value !== 0) this.presentUint64Field(tag, value, field);
  }

  /** Writes a node id with a one-byte tag. Throws `CodecError` unless it is from 1 to 2^32 - 1. */
  nodeIdField(tag: number, id: number, field: string): void {
    checkNodeId(id, field);
    this.tagged(tag, id);
  }

  /** Returns a view of the bytes written so far. */
  finish(): Uint8Array {
    invariant(
      this.position <= this.bytes.length,
      () => `wrote ${this.position} bytes into a buffer of ${this.bytes.length}`,
    );
    if (this.position === this.bytes.length) return this.bytes;
    return this.bytes.subarray(0, this.position);
  }
}

const initialBytes = 1024;

export function checkUint64(value: number, field: string): void {
  if (Number.isSafeInteger(value) && value >= 0) return;
  throw new CodecError(field, `${value} is not an integer from 0 to 2^53 - 1`);
}

export function checkNodeId(id: number, field: string): void {
  if (Number.isInteger(id) && id >= 1 && id <= uint32Max) return;
  throw new CodecError(field, `invalid node id ${id}: must be an integer from 1 to 2^32 - 1`);
}
