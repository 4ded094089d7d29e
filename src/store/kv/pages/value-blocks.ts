import { LargeValue, type ValueBlock } from "./address.ts";

/**
 * Holds large values until their checkpoint, in blocks that it reuses (rule: reused-memory). A buffer
 * for each value would survive into the old generation, where V8 frees it long after that checkpoint.
 *
 * A block belongs to its values, and is reused once all of them have been released or detached. A value
 * that no checkpoint stores is never released, because a view may still need it. Its block is left to
 * the garbage collector.
 */
export class ValueBlocks {
  /** Larger values would leave too much of a block unused. */
  readonly valueBytesMax: number;
  readonly #blockBytes: number;
  readonly #freeMax: number;
  readonly #free: ValueBlock[] = [];
  #current: ValueBlock | undefined;
  /** The number of free blocks that the last `#checkpoints` checkpoints did not need. */
  #spare = 0;
  #checkpoints = 0;

  /** Keeps free blocks of up to `freeBytesMax`, and leaves the others to the garbage collector. */
  constructor(blockBytes: number, freeBytesMax: number) {
    this.#blockBytes = blockBytes;
    this.#freeMax = Math.ceil(freeBytesMax / blockBytes);
    this.valueBytesMax = Math.floor(blockBytes / valuesPerBlockMin);
  }

  get freeBlocks(): number {
    return this.#free.length;
  }

  /** Returns a value with a copy of `bytes`, which may have up to `valueBytesMax`. */
  add(bytes: Uint8Array): LargeValue {
    const block = this.#blockFor(bytes.length);
    const copy = new Uint8Array(block.memory, block.end, bytes.length);
    copy.set(bytes);
    block.end += bytes.length;
    block.values++;
    return new LargeValue(copy, block);
  }

  /** Takes the bytes from the values of a durable checkpoint. They are read from its file from now on. */
  release(values: readonly LargeValue[]): void {
    this.#dropSpare();
    for (const value of values) {
      value.bytes = undefined;
      this.#leaveBlock(value);
    }
  }

  /** Gives a value that has a block a buffer of its own, so that its readers can keep and share its bytes. */
  detach(value: LargeValue): void {
    value.bytes = value.bytes!.slice();
    this.#leaveBlock(value);
  }

  /** Leaves the free blocks to the garbage collector. */
  shrink(): void {
    this.#free.length = 0;
  }

  #leaveBlock(value: LargeValue): void {
    const { block } = value;
    value.block = undefined;
    if (block === undefined || --block.values > 0) return;
    block.end = 0;
    if (block !== this.#current && this.#free.length < this.#freeMax) this.#free.push(block);
  }

  /** A load that has turned to small values may never be idle, and so never call `shrink`. */
  #dropSpare(): void {
    const { length } = this.#free;
    this.#spare = this.#checkpoints === 0 ? length : Math.min(this.#spare, length);
    this.#checkpoints = (this.#checkpoints + 1) % spareCheckpoints;
    if (this.#checkpoints === 0) this.#free.length -= this.#spare;
  }

  #blockFor(bytes: number): ValueBlock {
    if (this.#current === undefined || this.#current.end + bytes > this.#blockBytes) {
      this.#current = this.#free.pop() ?? {
        memory: new ArrayBuffer(this.#blockBytes),
        end: 0,
        values: 0,
      };
    }
    return this.#current;
  }
}

const valuesPerBlockMin = 8;
/** A block is dropped once it has stayed free for this many checkpoints. */
const spareCheckpoints = 8;
