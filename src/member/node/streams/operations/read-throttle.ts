import { EngineError } from "../../../../base/errors.ts";
import type { Clock, Timer } from "../../../../base/ports/clock.ts";
import type { Cancellation } from "../../../../base/timing/cancellation.ts";
import type { DecodedSessionOperation } from "../../../../wire/codec/session-message.ts";
import type { SessionLongRead } from "../../../../wire/codec/session-request-decoder.ts";
import { Fifo } from "../../driver/fifo.ts";

/** An operation without side effects, which can safely be deferred or run again. */
export type ReadOperation =
  Extract<DecodedSessionOperation, { readonly kind: "read" | "query" | "scan" }> | SessionLongRead;

/** A read that has not been answered yet. */
export interface PendingRead<Operation extends ReadOperation = ReadOperation> {
  readonly operation: Operation;
  readonly signal: Cancellation;
  readonly sinceMs: number;
  /** Whether the read was queued, which used up part of its timeout. */
  hasWaited: boolean;
  /** Size of the result that did not fit on the previous attempt, or 0. */
  answerBytes: number;
  /** Bytes reserved for the result while the read runs. */
  expectedBytes: number;
  isServed: boolean;
}

export interface ReadThrottleSetup {
  readonly clock: Clock;
  /** Further reads are deferred once this many result bytes are unread. */
  readonly bytesMax: number;
  readonly unreadBytes: () => number;
  /**
   * Whether the node-wide limit allows more results for callers that already have unread results.
   */
  readonly hasRoom: () => boolean;
  /** Runs the read, then calls either `admits` or `ended`. Must not throw. */
  readonly serve: (read: PendingRead) => void;
  /** Called when a queued read is canceled or times out. */
  readonly onAborted: (read: PendingRead, error: unknown) => void;
}

/** How often to sweep for canceled and expired reads. */
const sweepIntervalMs = 100;

/**
 * Flow control for the reads of one stream. Most reads run immediately. While the client has too
 * many unconsumed results, new reads are queued, which costs little memory and only makes their
 * results fresher.
 *
 * A result's size is known only after the read. If the result does not fit, it is dropped and the
 * read is retried ahead of all others, so that small reads cannot starve it.
 */
export class ReadThrottle {
  readonly #setup: ReadThrottleSetup;
  readonly #waiting = new Fifo<PendingRead>();
  /** Reads whose results did not fit. */
  readonly #retries = new Fifo<PendingRead>();
  /** Bytes reserved for the results of running reads. */
  #expectedBytes = 0;
  #started = 0;
  /** Decaying maximum of recent result sizes. */
  #recentMaxBytes = 0;
  #timer: Timer | undefined;

  constructor(setup: ReadThrottleSetup) {
    this.#setup = setup;
  }

  get waiting(): number {
    return this.#waiting.length + this.#retries.length;
  }

  add(read: PendingRead): void {
    if (this.waiting === 0 && this.#mayStart(read)) {
      this.#start(read);
      return;
    }
    read.hasWaited = true;
    this.#waiting.push(read);
    this.#scheduleSweep();
  }

  /** Releases a read's reservation. Idempotent. */
  ended(read: PendingRead): void {
    if (!read.isServed) return;
    read.isServed = false;
    this.#started -= 1;
    this.#expectedBytes -= read.expectedBytes;
  }

  /** Whether a result of this size fits. If not, the caller drops it and the read is retried. */
  admits(read: PendingRead, bytes: number): boolean {
    this.ended(read);
    this.#recentMaxBytes = Math.max(bytes, this.#recentMaxBytes - this.#recentMaxBytes / 8);
    const { bytesMax, unreadBytes, hasRoom } = this.#setup;
    const unread = unreadBytes();
    // A caller with nothing unread always gets its result, whatever the size.
    if (unread === 0 || (unread + bytes <= bytesMax && hasRoom())) return true;
    read.hasWaited = true;
    read.answerBytes = bytes;
    this.#retries.push(read);
    this.#scheduleSweep();
    return false;
  }

  next(): void {
    for (;;) {
      const queue = this.#retries.length > 0 ? this.#retries : this.#waiting;
      const read = queue.peek();
      if (read === undefined || !this.#mayStart(read)) return;
      queue.shift();
      this.#start(read);
    }
  }

  clear(): void {
    this.#retries.retain(() => false);
    this.#waiting.retain(() => false);
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #mayStart({ answerBytes }: PendingRead): boolean {
    const { bytesMax, unreadBytes, hasRoom } = this.#setup;
    const unread = unreadBytes();
    if (unread === 0 && this.#started === 0) return true;
    const bytes = Math.max(answerBytes, this.#recentMaxBytes);
    return unread + this.#expectedBytes + bytes <= bytesMax && (unread === 0 || hasRoom());
  }

  #start(read: PendingRead): void {
    read.expectedBytes = Math.max(read.answerBytes, this.#recentMaxBytes);
    read.isServed = true;
    this.#started += 1;
    this.#expectedBytes += read.expectedBytes;
    this.#setup.serve(read);
  }

  #scheduleSweep(): void {
    this.#timer ??= this.#setup.clock.setTimer(sweepIntervalMs, () => {
      this.#timer = undefined;
      const nowMs = this.#setup.clock.nowMs();
      const waits = (read: PendingRead): boolean => {
        const error = abortReason(read, nowMs);
        if (error !== undefined) this.#setup.onAborted(read, error);
        return error === undefined;
      };
      this.#retries.retain(waits);
      this.#waiting.retain(waits);
      if (this.waiting > 0) this.#scheduleSweep();
    });
  }
}

function abortReason({ operation, signal, sinceMs }: PendingRead, nowMs: number): unknown {
  if (signal.aborted) return signal.reason;
  const { timeoutMs } = operation;
  if (timeoutMs === 0 || nowMs - sinceMs < timeoutMs) return undefined;
  const message =
    "read timed out because the client has not consumed the responses to earlier reads";
  return new EngineError("CLUSTER_UNAVAILABLE", message);
}
