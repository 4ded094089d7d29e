import { EngineError } from "../../../base/errors.ts";
import { type MemoryLimits, memoryLimits } from "../memory-limits.ts";

/** The heap that an open call uses without its headers, measured for a stream with one watch. */
const callBytes = 6 * 1024;
/** The share of the heap for open calls: half of what the store's quota leaves free. */
const heapShare = 1 / 8;
/** Lower than `heapShare`, because a watch stream also holds up to 8 KiB outside the heap. */
const machineShare = 1 / 16;
/** Each connection's streams are checked several times a second, however large the heap is. */
const budgetBytesMax = 2 ** 30;
/** Streams can stay open forever, so they must leave the rest of the budget to unary calls. */
const streamShare = 3 / 4;
/** A connection may always have this many calls, so that one client cannot lock out the others. */
export const ASSURED_CALLS = 1_024;

/** Returns the memory budget for a node's open calls. */
export function callMemoryBytes({ oldBytes, machineBytes }: MemoryLimits = memoryLimits()): number {
  return Math.floor(Math.min(oldBytes * heapShare, machineBytes * machineShare, budgetBytesMax));
}

/** Returns how many calls would fit in this process's budget if they had no headers. */
export function callCapacity(): number {
  return Math.floor(callMemoryBytes() / callBytes);
}

/**
 * Limits the memory of the open HTTP/2 calls on all of a node's connections. HTTP/2's own limit on
 * streams cannot do this: clients queue further calls silently, even behind streams that never end.
 * `RequestMemory` and `ResponseBudget` count large messages.
 */
export class CallMemory {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Counts a call whose headers have this size, until `release` is called with the same. */
  hold(headerBytes: number): void {
    this.#bytes += callBytes + headerBytes;
  }

  release(headerBytes: number): void {
    this.#bytes -= callBytes + headerBytes;
  }

  /** Returns the error for a new call if it must be refused. `calls` are those of its connection. */
  refusal(calls: number, isUnary: boolean): EngineError | undefined {
    const bytesMax = isUnary ? this.#bytesMax : this.#bytesMax * streamShare;
    if (calls <= ASSURED_CALLS || this.#bytes <= bytesMax) return undefined;
    const message =
      `open calls use more than ${Math.floor(bytesMax)} bytes on this node, and this connection ` +
      `has ${calls - 1} of them; cancel unused streams, or give the node more memory`;
    return new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
  }
}
