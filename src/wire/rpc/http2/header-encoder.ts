/** Headers to send, in order. @internal */
export type HeaderFields = readonly (readonly [name: string, value: string])[];

interface TableEntry {
  readonly text: string;
  readonly bytes: number;
}

const fieldOverheadBytes = 32;
const tableBytesDefault = 4_096;
/** The size of the static table. Dynamic entries follow it, newest first. */
const staticFields = 61;

/** Static table entry 8, `:status: 200`. */
const statusOk = Buffer.of(0x88);
/** Prefixes for a literal field with a new name, without and with incremental indexing. */
const literal = Buffer.of(0x00);
const literalIndexed = Buffer.of(0x40);
const notPrintable = /[^\x20-\x7e]/g;

/**
 * The HPACK encoder (RFC 7541) for one connection, without Huffman coding. Blocks must be sent in
 * the order encoded. Repeated fields are indexed and take a byte or two. Invalid characters in
 * values are replaced with question marks.
 * @internal
 */
export class HeaderEncoder {
  readonly #isRepeated: (name: string, value: string) => boolean;
  /** The dynamic table, oldest entry first. */
  readonly #table: TableEntry[] = [];
  #usedBytes = 0;
  #tableBytes = tableBytesDefault;
  /** Whether the next block must start with a dynamic table size update. */
  #needsSizeUpdate = false;
  /** Caches the encoded blocks of frozen field lists until the dynamic table changes. */
  #blocks = new WeakMap<HeaderFields, Buffer>();

  /** `isRepeated` says whether a field is likely to be sent again, and so is worth indexing. */
  constructor(isRepeated: (name: string, value: string) => boolean) {
    this.#isRepeated = isRepeated;
  }

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. The table only ever shrinks. */
  limit(tableBytes: number): void {
    if (tableBytes >= this.#tableBytes) return;
    this.#tableBytes = tableBytes;
    this.#needsSizeUpdate = true;
    this.#changed();
    this.#evict(0);
  }

  encode(fields: HeaderFields): Buffer {
    const known = this.#blocks.get(fields);
    if (known !== undefined) return known;
    const before = this.#blocks;
    const parts: Buffer[] = [];
    if (this.#needsSizeUpdate) {
      parts.push(integer(0x20, 5, this.#tableBytes));
      this.#needsSizeUpdate = false;
      this.#changed();
    }
    for (const [name, value] of fields) parts.push(...this.#field(name, value));
    const block = Buffer.concat(parts);
    if (this.#blocks === before && Object.isFrozen(fields)) before.set(fields, block);
    return block;
  }

  #field(name: string, value: string): readonly Buffer[] {
    if (name === ":status" && value === "200") return [statusOk];
    const text = `${name}: ${value}`;
    const at = this.#table.findIndex((one) => one.text === text);
    if (at >= 0) return [integer(0x80, 7, staticFields + this.#table.length - at)];
    const bytes = name.length + value.length + fieldOverheadBytes;
    const isKept = this.#isRepeated(name, value) && bytes <= this.#tableBytes;
    if (isKept) {
      this.#changed();
      this.#evict(bytes);
      this.#table.push({ text, bytes });
      this.#usedBytes += bytes;
    }
    const kind = isKept ? literalIndexed : literal;
    return [kind, string(name), string(value.replace(notPrintable, "?"))];
  }

  /** Evicts the oldest entries to fit `bytes`, mirroring the peer's decoder. */
  #evict(bytes: number): void {
    while (this.#usedBytes + bytes > this.#tableBytes && this.#table.length > 0) {
      this.#usedBytes -= this.#table.shift()!.bytes;
    }
  }

  #changed(): void {
    this.#blocks = new WeakMap();
  }
}

function string(text: string): Buffer {
  const bytes = Buffer.from(text, "latin1");
  return Buffer.concat([integer(0, 7, bytes.length), bytes]);
}

/** Encodes an HPACK integer (RFC 7541, section 5.1). `first` holds the bits above the prefix. */
function integer(first: number, prefixBits: number, value: number): Buffer {
  const most = (1 << prefixBits) - 1;
  if (value < most) return Buffer.of(first | value);
  const bytes = [first | most];
  let rest = value - most;
  for (; rest >= 128; rest >>>= 7) bytes.push((rest & 127) | 128);
  bytes.push(rest);
  return Buffer.from(bytes);
}
