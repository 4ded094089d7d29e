/**
 * Headers to send, in order.
 * @internal
 */
export type HeaderFields = readonly (readonly [name: string, value: string])[];

interface Remembered {
  readonly text: string;
  readonly bytes: number;
}

const fieldOverheadBytes = 32;
const tableBytesDefault = 4_096;
/** The static table ends here; what was remembered last comes next. */
const staticFields = 61;

/** Number 8 of the static table. */
const statusOk = Buffer.of(0x88);
/** Not to be remembered, and to be remembered, with a name of its own. */
const literal = Buffer.of(0x00);
const remembered = Buffer.of(0x40);
const notPrintable = /[^\x20-\x7e]/g;

/**
 * Encodes the headers of one connection, in the order in which they are sent (RFC 7541), without Huffman codes.
 * Fields that come again take a byte or two, as the other end remembers them. Values that no header may have
 * get question marks.
 * @internal
 */
export class HeaderEncoder {
  readonly #isRepeated: (name: string, value: string) => boolean;
  /** The newest last. */
  readonly #table: Remembered[] = [];
  #usedBytes = 0;
  #tableBytes = tableBytesDefault;
  /** Whether the other end has yet to hear that this one goes by its smaller table. */
  #owesSize = false;
  /** Blocks of frozen lists, which are sent again and again, as long as the table stays as it is. */
  #blocks = new WeakMap<HeaderFields, Buffer>();

  /** `isRepeated`: whether a field will probably be sent again. */
  constructor(isRepeated: (name: string, value: string) => boolean) {
    this.#isRepeated = isRepeated;
  }

  /** The other end has told how large its table may be. A smaller one is never enlarged again. */
  limit(tableBytes: number): void {
    if (tableBytes >= this.#tableBytes) return;
    this.#tableBytes = tableBytes;
    this.#owesSize = true;
    this.#changed();
    this.#evict(0);
  }

  encode(fields: HeaderFields): Buffer {
    const known = this.#blocks.get(fields);
    if (known !== undefined) return known;
    const before = this.#blocks;
    const parts: Buffer[] = [];
    if (this.#owesSize) {
      parts.push(integer(0x20, 5, this.#tableBytes));
      this.#owesSize = false;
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
    const kind = isKept ? remembered : literal;
    return [kind, string(name), string(value.replace(notPrintable, "?"))];
  }

  /** Makes room as the other end does. */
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

/** In the lower bits of a byte that begins with `first`, and seven more bits in each byte behind it. */
function integer(first: number, prefixBits: number, value: number): Buffer {
  const most = (1 << prefixBits) - 1;
  if (value < most) return Buffer.of(first | value);
  const bytes = [first | most];
  let rest = value - most;
  for (; rest >= 128; rest >>>= 7) bytes.push((rest & 127) | 128);
  bytes.push(rest);
  return Buffer.from(bytes);
}
