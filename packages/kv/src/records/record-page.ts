import type { KvRecord } from "./record.js";

/** One page of rows, with keys and record fields stored in parallel arrays. */
export class RecordPage {
  /** The number of snapshot views when the page was created. Later views share the page. */
  readonly epoch: number;
  readonly #keys: string[];
  readonly #memories: ArrayBufferLike[];
  readonly #numbers: Float64Array;
  /** The number of rows in use. */
  size = 0;
  /** Head of the free list. Each free row stores the next free row in its first numeric field. */
  #free = 0;

  /** Creates an empty page, or one that uses the given arrays. */
  constructor(
    epoch: number,
    keys = new Array<string>(pageRows).fill(""),
    memories = new Array<ArrayBufferLike>(pageRows).fill(noMemory),
    numbers = freeNumbers.slice(),
  ) {
    this.epoch = epoch;
    this.#keys = keys;
    this.#memories = memories;
    this.#numbers = numbers;
  }

  copy(epoch: number): RecordPage {
    const arrays = [this.#keys.slice(), this.#memories.slice(), this.#numbers.slice()] as const;
    const copy = new RecordPage(epoch, ...arrays);
    copy.size = this.size;
    copy.#free = this.#free;
    return copy;
  }

  get isFull(): boolean {
    return this.size === pageRows;
  }

  usedSlots(): Set<number> {
    const used = new Set(this.#keys.keys());
    for (let at = this.#free; at < pageRows; at = this.#numbers[at * numbersPerRow]!)
      used.delete(at);
    return used;
  }

  key(at: number): string {
    return this.#keys[at]!;
  }

  record(at: number): KvRecord {
    const numbers = this.#numbers;
    const first = at * numbersPerRow;
    return {
      memory: this.#memories[at]!,
      from: numbers[first]!,
      to: numbers[first + 1]!,
      createRevision: numbers[first + 2]!,
      modRevision: numbers[first + 3]!,
      version: numbers[first + 4]!,
      lease: numbers[first + 5]!,
    };
  }

  /** Stores a record in a free row. The page must not be full. */
  add(key: string, record: KvRecord): number {
    const at = this.#free;
    this.#free = this.#numbers[at * numbersPerRow]!;
    this.#keys[at] = key;
    this.size++;
    this.set(at, record);
    return at;
  }

  set(at: number, record: KvRecord): void {
    const numbers = this.#numbers;
    const first = at * numbersPerRow;
    this.#memories[at] = record.memory;
    numbers[first] = record.from;
    numbers[first + 1] = record.to;
    numbers[first + 2] = record.createRevision;
    numbers[first + 3] = record.modRevision;
    numbers[first + 4] = record.version;
    numbers[first + 5] = record.lease;
  }

  remove(at: number): void {
    this.#keys[at] = "";
    this.#memories[at] = noMemory;
    this.#numbers[at * numbersPerRow] = this.#free;
    this.#free = at;
    this.size--;
  }
}

/** Log2 of the rows per page: small enough to copy cheaply, large enough for a short list. */
export const pageBits = 8;
export const pageRows = 1 << pageBits;

/** Per row: the value's start and end, create revision, mod revision, version and lease. */
const numbersPerRow = 6;
const noMemory = new ArrayBuffer(0);
const freeNumbers = new Float64Array(pageRows * numbersPerRow);
for (let at = 0; at < pageRows; at++) freeNumbers[at * numbersPerRow] = at + 1;
