import { ConnectionFault } from "./connection-fault.ts";
import { H2_CODE } from "./frame-types.ts";
import type { HeaderList } from "./header-list.ts";
import { decodeHuffman } from "./huffman.ts";
import { type HeaderField, STATIC_TABLE } from "./static-table.ts";

/** The per-field overhead in table and header list sizes (RFC 7541, section 4.1). */
const fieldOverheadBytes = 32;
/** The default dynamic table size. We never advertise another. */
const tableBytesMax = 4_096;
/** Limits of the decoded-block cache, which is cleared when the dynamic table changes. */
const blocksMax = 64;
const blockBytesMax = 512;
/** RFC 9113, section 8.2.1: visible ASCII without uppercase, and a colon only at the start. */
const validName = /^:?[!-9;-@[-~]+$/;
const invalidInValue = /[\0\r\n]/;

/**
 * The HPACK decoder (RFC 7541) for one connection. Blocks must be decoded in arrival order. Clients
 * repeat the same block for many calls, so blocks that do not modify the dynamic table are cached.
 * @internal
 */
export class HpackDecoder<Headers extends HeaderList = HeaderList> {
  readonly #listBytesMax: number;
  readonly #listOf: (fields: readonly HeaderField[], isTooLarge: boolean) => Headers;
  /** The dynamic table, oldest entry first. */
  #table: HeaderField[] = [];
  #tableBytes = 0;
  #tableLimit = tableBytesMax;
  readonly #blocks = new Map<string, Headers>();
  /** The previous block, if it was cached. Comparing against it is cheaper than a lookup. */
  #last: { readonly key: string; readonly headers: Headers } | undefined;
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(
    listBytesMax: number,
    listOf: (fields: readonly HeaderField[], isTooLarge: boolean) => Headers,
  ) {
    this.#listBytesMax = listBytesMax;
    this.#listOf = listOf;
  }

  /** @throws ConnectionFault for an invalid block, which leaves the dynamic table unusable */
  decode(block: Buffer): Headers {
    const last = this.#last;
    if (last !== undefined && isText(block, last.key)) return last.headers;
    const key = block.length <= blockBytesMax ? block.toString("latin1") : undefined;
    const known = key === undefined ? undefined : this.#blocks.get(key);
    if (key !== undefined && known !== undefined) {
      this.#last = { key, headers: known };
      return known;
    }
    this.#last = undefined;
    this.#bytes = block;
    this.#at = 0;
    const fields: HeaderField[] = [];
    let listBytes = 0;
    let hasChangedTable = false;
    let lateContentType: HeaderField | undefined;
    while (this.#at < block.length) {
      const first = block[this.#at]!;
      const field = this.#next(first);
      // Only literals with incremental indexing and size updates modify the table.
      hasChangedTable ||= (first & 0xc0) === 0x40 || (first & 0xe0) === 0x20;
      if (field === undefined) {
        if (listBytes > 0) throw compressionError("table size update after a field");
        continue;
      }
      listBytes += sizeOf(field);
      if (listBytes <= this.#listBytesMax) fields.push(field);
      else if (field.name === "content-type") lateContentType = field;
    }
    // Keep `content-type` even beyond the limit, since it determines the error format.
    if (lateContentType !== undefined) fields.push(lateContentType);
    const headers = this.#listOf(fields, listBytes > this.#listBytesMax);
    if (hasChangedTable) this.#blocks.clear();
    else if (key !== undefined && this.#blocks.size < blocksMax) this.#blocks.set(key, headers);
    return headers;
  }

  /** Decodes the next field. Returns `undefined` for a dynamic table size update. */
  #next(first: number): HeaderField | undefined {
    if (first >= 0x80) return this.#field(this.#integer(7));
    if (first >= 0x40) {
      const field = this.#literal(6);
      this.#addToTable(field);
      return field;
    }
    if (first < 0x20) return this.#literal(4);
    const limit = this.#integer(5);
    if (limit > tableBytesMax) throw compressionError(`table size ${limit} exceeds the limit`);
    this.#tableLimit = limit;
    this.#evict();
    return undefined;
  }

  #literal(prefixBits: number): HeaderField {
    const index = this.#integer(prefixBits);
    const name = index === 0 ? this.#string() : this.#field(index).name;
    const value = this.#string();
    // Validate here, so that an indexed field is validated only once.
    const isValid = validName.test(name) && !invalidInValue.test(value);
    return isValid ? { name, value } : { name, value, isMalformed: true };
  }

  #field(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.#table[this.#table.length - (index - STATIC_TABLE.length)];
    if (field === undefined) throw compressionError(`index ${index} is out of range`);
    return field;
  }

  #addToTable(field: HeaderField): void {
    this.#table.push(field);
    this.#tableBytes += sizeOf(field);
    this.#evict();
  }

  #evict(): void {
    let gone = 0;
    while (this.#tableBytes > this.#tableLimit) this.#tableBytes -= sizeOf(this.#table[gone++]!);
    if (gone > 0) this.#table.splice(0, gone);
  }

  #string(): string {
    const isHuffman = this.#at < this.#bytes.length && this.#bytes[this.#at]! >= 0x80;
    const length = this.#integer(7);
    const from = this.#at;
    const to = from + length;
    if (to > this.#bytes.length) throw compressionError("string extends past the end of the block");
    this.#at = to;
    if (!isHuffman) return this.#bytes.toString("latin1", from, to);
    const text = decodeHuffman(this.#bytes, from, to);
    if (text === undefined) throw compressionError("invalid Huffman encoding");
    return text;
  }

  /** Decodes an HPACK integer (RFC 7541, section 5.1). */
  #integer(prefixBits: number): number {
    const most = (1 << prefixBits) - 1;
    let value = this.#byte() & most;
    if (value < most) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw compressionError("integer overflow");
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++];
    if (byte === undefined) throw compressionError("unexpected end of block");
    return byte;
  }
}

function isText(block: Buffer, text: string): boolean {
  if (block.length !== text.length) return false;
  for (let at = 0; at < text.length; at++) if (block[at] !== text.charCodeAt(at)) return false;
  return true;
}

function sizeOf({ name, value }: HeaderField): number {
  return name.length + value.length + fieldOverheadBytes;
}

function compressionError(what: string): ConnectionFault {
  return new ConnectionFault(H2_CODE.compressionError, `HPACK decoding failed: ${what}`);
}
