import type { DecodedSessionOperation, SessionLongRead } from "@d-engine/codec";
import { type Clock, EngineError, type Timer } from "@d-engine/core";
import { Fifo } from "../../driver/fifo.js";
import type { Cancellation } from "./cancellation.js";

/** What changes nothing: it may wait, and be done again. */
export type ReadOperation =
  | Extract<DecodedSessionOperation, { readonly kind: "read" | "query" | "scan" }>
  | SessionLongRead;

/** A read on its way to its answer. */
export interface AskedRead<Operation extends ReadOperation = ReadOperation> {
  readonly operation: Operation;
  readonly signal: Cancellation;
  readonly sinceMs: number;
  /** Whether it could not be served at once, so that some of its time is gone. */
  hasWaited: boolean;
  /** Bytes of its answer, when that had no room; 0 while it is not known. */
  answerBytes: number;
  /** Bytes that are kept free for its answer while it is served. */
  expectedBytes: number;
  isServed: boolean;
}

export interface ReadTurnsSetup {
  readonly clock: Clock;
  /** Bytes of answers that may wait for the caller before its reads do. */
  readonly bytesMax: number;
  /** Bytes of answers that wait for the caller now. */
  readonly unreadBytes: () => number;
  /** Whether the node has room for answers to callers who have some unread. */
  readonly hasRoom: () => boolean;
  /** Reads for it, and then asks `admits`, or tells that it `ended`. Must not throw. */
  readonly serve: (read: AskedRead) => void;
  /** It was canceled, or its time has passed, while it waited. */
  readonly givenUp: (read: AskedRead, error: unknown) => void;
}

/** How often is looked for reads that need not wait any more. */
const lookEveryMs = 100;

/**
 * The reads of one stream. Nearly always each is served at once. While the answers to earlier ones are
 * unread, the others wait as what they are, a few bytes: read later, their answers are only fresher.
 *
 * How large an answer is shows when it is there. One that finds no room is dropped, and its read waits,
 * now with a known size. It is the next to be served, so that small ones cannot keep it waiting.
 */
export class ReadTurns {
  readonly #setup: ReadTurnsSetup;
  readonly #waiting = new Fifo<AskedRead>();
  /** Those whose answers had no room. */
  readonly #again = new Fifo<AskedRead>();
  /** Bytes that are kept free for what is being read. */
  #expectedBytes = 0;
  #started = 0;
  /** As large as the largest of the last answers, about. */
  #usualBytes = 0;
  #timer: Timer | undefined;

  constructor(setup: ReadTurnsSetup) {
    this.#setup = setup;
  }

  /** How many wait. */
  get waiting(): number {
    return this.#waiting.length + this.#again.length;
  }

  add(read: AskedRead): void {
    if (this.waiting === 0 && this.#mayStart(read)) {
      this.#start(read);
      return;
    }
    read.hasWaited = true;
    this.#waiting.push(read);
    this.#watchTime();
  }

  /** It is not being served any more. Idempotent. */
  ended(read: AskedRead): void {
    if (!read.isServed) return;
    read.isServed = false;
    this.#started -= 1;
    this.#expectedBytes -= read.expectedBytes;
  }

  /** Whether there is room for an answer of so many bytes; if not, it is to be dropped, and read again. */
  admits(read: AskedRead, bytes: number): boolean {
    this.ended(read);
    this.#usualBytes = Math.max(bytes, this.#usualBytes - this.#usualBytes / 8);
    const { bytesMax, unreadBytes, hasRoom } = this.#setup;
    const unread = unreadBytes();
    // Whoever has read everything gets an answer, whatever its size.
    if (unread === 0 || (unread + bytes <= bytesMax && hasRoom())) return true;
    read.hasWaited = true;
    read.answerBytes = bytes;
    this.#again.push(read);
    this.#watchTime();
    return false;
  }

  /** Serves what there is room for: something was read, or ended. */
  next(): void {
    for (;;) {
      const queue = this.#again.length > 0 ? this.#again : this.#waiting;
      const read = queue.peek();
      if (read === undefined || !this.#mayStart(read)) return;
      queue.shift();
      this.#start(read);
    }
  }

  /** Forgets those that wait. */
  clear(): void {
    this.#again.retain(() => false);
    this.#waiting.retain(() => false);
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #mayStart({ answerBytes }: AskedRead): boolean {
    const { bytesMax, unreadBytes, hasRoom } = this.#setup;
    const unread = unreadBytes();
    if (unread === 0 && this.#started === 0) return true;
    const bytes = Math.max(answerBytes, this.#usualBytes);
    return unread + this.#expectedBytes + bytes <= bytesMax && (unread === 0 || hasRoom());
  }

  #start(read: AskedRead): void {
    read.expectedBytes = Math.max(read.answerBytes, this.#usualBytes);
    read.isServed = true;
    this.#started += 1;
    this.#expectedBytes += read.expectedBytes;
    this.#setup.serve(read);
  }

  #watchTime(): void {
    this.#timer ??= this.#setup.clock.setTimer(lookEveryMs, () => {
      this.#timer = undefined;
      const nowMs = this.#setup.clock.nowMs();
      const waits = (read: AskedRead): boolean => {
        const error = endOfWait(read, nowMs);
        if (error !== undefined) this.#setup.givenUp(read, error);
        return error === undefined;
      };
      this.#again.retain(waits);
      this.#waiting.retain(waits);
      if (this.waiting > 0) this.#watchTime();
    });
  }
}

function endOfWait({ operation, signal, sinceMs }: AskedRead, nowMs: number): unknown {
  if (signal.aborted) return signal.reason;
  const { timeoutMs } = operation;
  if (timeoutMs === 0 || nowMs - sinceMs < timeoutMs) return undefined;
  const message = "timed out while answers to earlier reads of this client were unread";
  return new EngineError("CLUSTER_UNAVAILABLE", message);
}
