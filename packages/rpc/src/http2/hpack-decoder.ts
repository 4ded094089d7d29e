import { ConnectionFault } from "./connection-fault.js";
import { H2_CODE } from "./frame-types.js";
import type { HeaderList } from "./header-list.js";
import { decodeHuffman } from "./huffman.js";
import { type HeaderField, STATIC_TABLE } from "./static-table.js";

/** What a field counts for besides its text, in the table and in a list (RFC 7541, section 4.1). */
const fieldOverheadBytes = 32;
/** The size that both ends begin with. This node asks for no other. */
const tableBytesMax = 4_096;
/** Blocks that are remembered while the table stays as it is. */
const blocksMax = 64;
const blockBytesMax = 512;
/** RFC 9113, section 8.2.1: visible ASCII without upper case, and a colon only at the start. */
const validName = /^:?[!-9;-@[-~]+$/;
const invalidInValue = /[\0\r\n]/;

/**
 * Decodes the headers of one connection, in the order in which they arrive (RFC 7541). Clients repeat the same
 * block for call after call, so blocks that leave the table alone are remembered.
 * @internal
 */
export class HpackDecoder<Headers extends HeaderList = HeaderList> {
  readonly #listBytesMax: number;
  readonly #listOf: (fields: readonly HeaderField[], isTooLarge: boolean) => Headers;
  /** The newest last. */
  #table: HeaderField[] = [];
  #tableBytes = 0;
  #tableLimit = tableBytesMax;
  readonly #blocks = new Map<string, Headers>();
  /** The block before, if it was one of those: to compare it costs less than to look it up. */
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

  /** @throws ConnectionFault for a block that cannot be decoded: the table is lost, and so is the connection */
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
      // All but indexed fields, and those that are not to be remembered.
      hasChangedTable ||= (first & 0xc0) === 0x40 || (first & 0xe0) === 0x20;
      if (field === undefined) {
        if (listBytes > 0) throw broken("a table size update follows a field");
        continue;
      }
      listBytes += sizeOf(field);
      if (listBytes <= this.#listBytesMax) fields.push(field);
      else if (field.name === "content-type") lateContentType = field;
    }
    // Kept beyond the limit, because it decides in which form the request is refused.
    if (lateContentType !== undefined) fields.push(lateContentType);
    const headers = this.#listOf(fields, listBytes > this.#listBytesMax);
    if (hasChangedTable) this.#blocks.clear();
    else if (key !== undefined && this.#blocks.size < blocksMax) this.#blocks.set(key, headers);
    return headers;
  }

  /** `undefined` for a change of the table's size. */
  #next(first: number): HeaderField | undefined {
    if (first >= 0x80) return this.#field(this.#integer(7));
    if (first >= 0x40) {
      const field = this.#literal(6);
      this.#remember(field);
      return field;
    }
    if (first < 0x20) return this.#literal(4);
    const limit = this.#integer(5);
    if (limit > tableBytesMax) throw broken(`a table of ${limit} bytes`);
    this.#tableLimit = limit;
    this.#evict();
    return undefined;
  }

  #literal(prefixBits: number): HeaderField {
    const index = this.#integer(prefixBits);
    const name = index === 0 ? this.#string() : this.#field(index).name;
    const value = this.#string();
    // Checked here, so that a field in the table is checked only once.
    const isValid = validName.test(name) && !invalidInValue.test(value);
    return isValid ? { name, value } : { name, value, isMalformed: true };
  }

  #field(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.#table[this.#table.length - (index - STATIC_TABLE.length)];
    if (field === undefined) throw broken(`field ${index}, which there is not`);
    return field;
  }

  #remember(field: HeaderField): void {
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
    if (to > this.#bytes.length) throw broken("a string beyond its end");
    this.#at = to;
    if (!isHuffman) return this.#bytes.toString("latin1", from, to);
    const text = decodeHuffman(this.#bytes, from, to);
    if (text === undefined) throw broken("a string that is no Huffman code");
    return text;
  }

  /** In the lower bits of the next byte, and in those behind it if they are all ones. */
  #integer(prefixBits: number): number {
    const most = (1 << prefixBits) - 1;
    let value = this.#byte() & most;
    if (value < most) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw broken("a number that is too large");
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++];
    if (byte === undefined) throw broken("no more bytes where some must be");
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

function broken(what: string): ConnectionFault {
  return new ConnectionFault(H2_CODE.compressionError, `headers that cannot be read: ${what}`);
}
