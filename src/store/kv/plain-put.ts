import { keyToString } from "../../wire/codec/key-string.ts";

/**
 * Allocation-free fast path that locates the key and value of a canonically encoded put without a
 * TTL. Nearly all commands have this form, and each is read twice: once when validated and once
 * when applied. Anything unusual or malformed goes through `decodeWriteCommand`. The two decoders
 * give the same result for every input that both accept.
 *
 * Layout, with varint lengths: 0x0a, length of the rest; 0x0a, key length, key; unless the value is
 * empty, 0x12, value length, value; nothing else.
 */
export class PlainPut {
  keyFrom = 0;
  keyTo = 0;
  valueFrom = 0;
  valueTo = 0;
  #position = 0;

  /**
   * Whether `bytes` is a put without options. If so, sets the key and value offsets. With
   * `isFollowed`, other fields must follow the put, from `valueTo` on.
   */
  read(bytes: Uint8Array, isFollowed = false): boolean {
    if (bytes[0] !== insertTag) return false;
    this.#position = 1;
    const rest = this.#length(bytes);
    const end = this.#position + rest;
    const fits = isFollowed ? end < bytes.length : end === bytes.length;
    if (!fits || bytes[this.#position] !== keyTag) return false;
    this.#position++;
    const keyBytes = this.#length(bytes);
    this.keyFrom = this.#position;
    this.keyTo = this.keyFrom + keyBytes;
    if (this.keyTo === end) {
      this.valueFrom = end;
      this.valueTo = end;
      return true;
    }
    if (this.keyTo > end || bytes[this.keyTo] !== valueTag) return false;
    this.#position = this.keyTo + 1;
    const valueBytes = this.#length(bytes);
    this.valueFrom = this.#position;
    this.valueTo = this.valueFrom + valueBytes;
    return this.valueTo === end;
  }

  /** Returns the key of the put that was read last. */
  key(bytes: Uint8Array): string {
    return keyToString(bytes, this.keyFrom, this.keyTo);
  }

  /** Reads a varint of up to four bytes. A longer or truncated one gives an out-of-range length. */
  #length(bytes: Uint8Array): number {
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = bytes[this.#position++];
      if (byte === undefined) return beyondAnyEnd;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return beyondAnyEnd;
  }
}

const insertTag = 0x0a;
const keyTag = 0x0a;
const valueTag = 0x12;

/**
 * A length that exceeds any buffer. It is a small integer because storing `NaN` or `Infinity` would
 * permanently deoptimize the fields in V8.
 */
const beyondAnyEnd = 2 ** 30;
