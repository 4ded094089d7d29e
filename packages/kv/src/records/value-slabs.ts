import { invariant } from "@d-engine/core";
import type { KvRecord } from "./record.js";

/** The slice [`from`, `to`) of `memory`. */
export type ValueLocation = Pick<KvRecord, "memory" | "from" | "to">;

/**
 * The one reference to a value that remains once the event that wrote it is dropped: a row (0 or
 * more), or the event that replaced the value (see `eventOwner`).
 */
export type ValueOwner = number;

/** Converts an event's ordinal to an owner, and back. */
export function eventOwner(ordinal: number): ValueOwner {
  return -1 - ordinal;
}

/** Says which values can move, and redirects an owner to the copy of its value. */
export interface ValueMover {
  /** The revision of the oldest event in memory, or Infinity if there is none. */
  readonly heldRevision: number;
  /** The ordinal of that event. The values of earlier events have been released. */
  readonly heldOrdinal: number;
  move(owner: ValueOwner, copy: ValueLocation): void;
}

/** Holds small values, each after a header with its owner (float64) and its length (uint16). */
class ValueSlab extends ArrayBuffer {
  readonly headers = new DataView(this);
  /** The end of the last value. */
  end = 0;
  /** The number of values that have not been released, and their size including headers. */
  liveValues = 0;
  liveBytes = 0;
  /** The latest revision that wrote one of the values. */
  newestRevision = 0;
  /** The slab's index in the list of sparse slabs, or `filling` or `dense`. */
  sparseAt = filling;
}

const filling = -2;
const dense = -1;

/**
 * The memory of the store's values (rule: bounded-value-memory). A value is copied out of its
 * command, whose buffer it would otherwise keep alive. Small values share slabs, because a buffer
 * of their own would cost more than the rest of a put. Slabs count their live bytes, and `evacuate`
 * empties sparse ones.
 *
 * The bytes of a value are never overwritten or reused, so views and snapshots stay valid. The
 * garbage collector frees a slab.
 */
export class ValueSlabs implements ValueLocation {
  /** The location of the most recently stored value, kept here to save an allocation per put. */
  memory: ArrayBufferLike = noMemory;
  from = 0;
  to = 0;
  /** Moved values fill their own slabs, which would otherwise be too young to evacuate. */
  #written: Cursor | undefined;
  #moved: Cursor | undefined;
  readonly #sparse: ValueSlab[] = [];
  #sampled = 0;
  #slabs = 0;
  #liveValues = 0;
  #liveBytes = 0;

  /** Whether the slabs hold so many unused bytes that `evacuate` is due. */
  get isWasteful(): boolean {
    const unusedBytes = this.#slabs * slabBytes - this.#liveBytes - unusedBytesMin;
    return unusedBytes * 3 > weightOf(this.#liveBytes, this.#liveValues);
  }

  /** Like `copy`, but a large value that nearly fills its buffer stays there. */
  take(bytes: Uint8Array, from: number, to: number, revision: number): void {
    const length = to - from;
    if (length < largeBytes || length * 8 < bytes.buffer.byteLength * 7) {
      this.copy(bytes, from, to, revision);
    } else {
      this.#locate(bytes.buffer, bytes.byteOffset + from, length);
    }
  }

  /** Stores the slice [`from`, `to`) of `bytes`, which `revision` wrote, and sets its location. */
  copy(bytes: Uint8Array, from: number, to: number, revision: number): void {
    const length = to - from;
    if (length === 0) {
      this.#locate(noMemory, 0, 0);
    } else if (length >= largeBytes) {
      // Do not use `slice`: on a Node.js Buffer it returns a view.
      this.#locate(new Uint8Array(bytes.subarray(from, to)).buffer, 0, length);
    } else {
      this.#written = this.#append(this.#written, bytes, from, length);
      const { slab } = this.#written;
      if (revision > slab.newestRevision) slab.newestRevision = revision;
    }
  }

  /** Records that neither a row nor an event refers to a value of `length` bytes any longer. */
  release(memory: ArrayBufferLike | undefined, length: number): void {
    if (!(memory instanceof ValueSlab)) return;
    memory.liveValues--;
    memory.liveBytes -= headerBytes + length;
    this.#liveValues--;
    this.#liveBytes -= headerBytes + length;
    if (memory.sparseAt !== filling) this.#review(memory);
  }

  /**
   * Moves all values out of one sparse slab, and returns how many, or 0 if it found none. Only
   * values written before `heldRevision` have a single owner and can move. Younger values are all
   * live, so their slabs are not sparse.
   */
  evacuate(mover: ValueMover): number {
    const slab = this.#sparsest(mover.heldRevision);
    if (slab === undefined) return 0;
    const bytes = new Uint8Array(slab);
    const { headers, end, liveValues } = slab;
    for (let at = 0; at < end; ) {
      const owner = headers.getFloat64(at, true);
      const length = headers.getUint16(at + lengthOffset, true);
      if (owner >= 0 || eventOwner(owner) >= mover.heldOrdinal) {
        this.#moved = this.#append(this.#moved, bytes, at + headerBytes, length);
        setOwner(this.memory, this.from, owner);
        mover.move(owner, this);
        this.release(slab, length);
      }
      at += headerBytes + length;
    }
    invariant(slab.liveValues === 0, "an evacuated slab still has live values");
    return liveValues;
  }

  /** Picks among a few slabs, which is nearly as good as sorting all of them. */
  #sparsest(heldRevision: number): ValueSlab | undefined {
    const sparse = this.#sparse;
    let best: ValueSlab | undefined;
    for (let left = Math.min(samples, sparse.length); left > 0; left--) {
      this.#sampled = (this.#sampled + 1) % sparse.length;
      const slab = sparse[this.#sampled]!;
      if (slab.newestRevision >= heldRevision) continue;
      if (best === undefined || slab.liveBytes < best.liveBytes) best = slab;
    }
    return best;
  }

  /** Returns the cursor whose slab now holds the value. */
  #append(last: Cursor | undefined, bytes: Uint8Array, from: number, length: number): Cursor {
    const fits = last !== undefined && last.slab.end + headerBytes + length <= slabBytes;
    const cursor = fits ? last : this.#next(last);
    const { slab, bytes: target } = cursor;
    const at = slab.end + headerBytes;
    slab.headers.setUint16(slab.end + lengthOffset, length, true);
    if (length <= loopBytesMax) for (let i = 0; i < length; i++) target[at + i] = bytes[from + i]!;
    else target.set(new Uint8Array(bytes.buffer, bytes.byteOffset + from, length), at);
    slab.end = at + length;
    slab.liveValues++;
    slab.liveBytes += headerBytes + length;
    this.#liveValues++;
    this.#liveBytes += headerBytes + length;
    this.#locate(slab, at, length);
    return cursor;
  }

  #next(last: Cursor | undefined): Cursor {
    if (last !== undefined) {
      last.slab.sparseAt = dense;
      this.#review(last.slab);
    }
    this.#slabs++;
    const slab = new ValueSlab(slabBytes);
    return { slab, bytes: new Uint8Array(slab) };
  }

  /** Lists a full slab once it is sparse, and forgets it once it is empty. */
  #review(slab: ValueSlab): void {
    const { liveBytes, liveValues, sparseAt } = slab;
    if (liveValues === 0) {
      this.#slabs--;
      if (sparseAt === dense) return;
      const last = this.#sparse.pop()!;
      if (last === slab) return;
      this.#sparse[sparseAt] = last;
      last.sparseAt = sparseAt;
    } else if (
      sparseAt === dense &&
      (slabBytes - liveBytes) * 5 > weightOf(liveBytes, liveValues)
    ) {
      slab.sparseAt = this.#sparse.push(slab) - 1;
    }
  }

  #locate(memory: ArrayBufferLike, from: number, length: number): void {
    this.memory = memory;
    this.from = from;
    this.to = from + length;
  }
}

/** Records which row or event must be redirected when the value moves. */
export function setOwner(
  memory: ArrayBufferLike | undefined,
  from: number,
  owner: ValueOwner,
): void {
  if (memory instanceof ValueSlab) memory.headers.setFloat64(from - headerBytes, owner, true);
}

/** The slab that is being filled. */
interface Cursor {
  readonly slab: ValueSlab;
  readonly bytes: Uint8Array;
}

/**
 * The size that unused bytes are compared with. Each value also counts about this much in `memoryOf`,
 * so small values need to move less often.
 */
function weightOf(bytes: number, values: number): number {
  return bytes + 192 * values;
}

const slabBytes = 16_384;
/** A value of this size gets its own buffer, so the unused end of a slab never makes it sparse. */
const largeBytes = slabBytes / 8;
const lengthOffset = 8;
const headerBytes = 10;
/** Unused bytes that are never worth moving values for. */
const unusedBytesMin = 16 * slabBytes;
const samples = 16;
/** Up to this length, a loop is faster than creating a view for `set`. */
const loopBytesMax = 32;
const noMemory = new ArrayBuffer(0);
