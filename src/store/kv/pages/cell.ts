import { keyToString } from "../../../wire/codec/key-string.ts";
import { varintSize } from "../../../wire/codec/wire-type.ts";
import { ADDRESS_BYTES } from "./address.ts";
import { NO_BYTES } from "./bytes.ts";

/**
 * Reads one cell of a page in place. It is valid until its page changes or another page is loaded.
 *
 * A cell holds, with varint lengths: the key's length; the key; the payload's length times four,
 * plus the number of large values; the payload; and the address of each large value.
 */
export class Cell {
  bytes: Uint8Array = NO_BYTES;
  keyFrom = 0;
  keyTo = 0;
  /** The read position in the payload. */
  at = 0;
  /** The end of the payload, where the addresses of the large values begin. */
  to = 0;
  largeValues = 0;

  /** Moves to the start of the payload of the cell at `offset`. */
  open(bytes: Uint8Array, offset: number): this {
    this.bytes = bytes;
    this.at = offset;
    const keyBytes = bytes[offset]! < 0x80 ? bytes[this.at++]! : this.varint();
    this.keyFrom = this.at;
    this.at += keyBytes;
    this.keyTo = this.at;
    const sizes = this.varint();
    this.largeValues = sizes & 3;
    this.to = this.at + (sizes >>> 2);
    return this;
  }

  get key(): string {
    return keyToString(this.bytes, this.keyFrom, this.keyTo);
  }

  get end(): number {
    return this.to + this.largeValues * ADDRESS_BYTES;
  }

  varint(): number {
    const { bytes } = this;
    let byte = bytes[this.at++]!;
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let shift = 7; shift < 28; shift += 7) {
      byte = bytes[this.at++]!;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return this.#longVarint(value);
  }

  #longVarint(low: number): number {
    let value = low;
    for (let scale = 2 ** 28; scale <= 2 ** 49; scale *= 0x80) {
      const byte = this.bytes[this.at++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
    }
    return value;
  }
}

export function cellBytes(keyBytes: number, payloadBytes: number, largeValues: number): number {
  const lengths = varintSize(keyBytes) + varintSize(payloadBytes * 4 + largeValues);
  return lengths + keyBytes + payloadBytes + largeValues * ADDRESS_BYTES;
}
