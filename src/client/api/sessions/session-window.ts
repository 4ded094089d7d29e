import { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";

/**
 * Maximum number of unacknowledged writes per session, which is how many results the store keeps
 * (rule: exactly-once-sessions).
 */
export const sessionWindowMax = 1_024;
/** Maximum writes waiting for a sequence number. More are rejected with `RATE_LIMITED`. */
export const sessionWaitingMax = 10_000;

/** Limits how long a write waits for a sequence number. */
export interface WindowWait {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

interface Waiting {
  readonly deadlineMs: number;
  readonly wake: (sequence: number) => void;
  readonly refuse: () => void;
}

/**
 * Assigns sequence numbers to a session's writes and tracks which results are no longer needed.
 * Writes that do not fit in the window wait in FIFO order. An abandoned write is acknowledged too;
 * otherwise it would block the window and could take effect at any time during the session.
 *
 * Invariant: the last sequence number assigned is at most `acknowledged + sessionWindowMax`.
 */
export class SessionWindow {
  readonly #clock: Clock;
  /** Whether each sequence number in the window is outstanding, indexed modulo the window size. */
  readonly #isOpen = new Uint8Array(sessionWindowMax);
  readonly #waiting = new Set<Waiting>();
  #open = 0;
  #acknowledged = 0;
  #last = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** All sequence numbers up to this one have been released. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  get size(): number {
    return this.#open + this.#waiting.size;
  }

  /**
   * Returns the next sequence number, unless the window is full or has waiters. The caller must
   * release it with `giveBack`.
   */
  take(): number | undefined {
    return this.hasRoom ? this.#next() : undefined;
  }

  /** Whether `take` would succeed. */
  get hasRoom(): boolean {
    return this.#waiting.size === 0 && this.#last - this.#acknowledged < sessionWindowMax;
  }

  /**
   * Waits for the next sequence number.
   *
   * @throws EngineError `RATE_LIMITED` on timeout or if the queue is full, or the signal's reason
   */
  async wait({ timeoutMs, signal }: WindowWait): Promise<number> {
    signal?.throwIfAborted();
    if (this.#waiting.size >= sessionWaitingMax) {
      throw rateLimited(`${sessionWaitingMax} more are queued; await some first`);
    }
    return await new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        timer.cancel();
        signal?.removeEventListener("abort", onAbort);
        this.#waiting.delete(waiting);
        settle();
      };
      const onAbort = (): void => end(() => reject(signal?.reason));
      const waiting: Waiting = {
        deadlineMs: this.#clock.nowMs() + timeoutMs,
        wake: (sequence) => end(() => resolve(sequence)),
        refuse: () => end(() => reject(rateLimited(`no slot became free within ${timeoutMs} ms`))),
      };
      const timer = this.#clock.setTimer(timeoutMs, waiting.refuse);
      this.#waiting.add(waiting);
      signal?.addEventListener("abort", onAbort, { once: true });
    });
  }

  /** Releases a sequence number whose result has arrived or is no longer needed. */
  giveBack(sequence: number): void {
    this.#isOpen[sequence % sessionWindowMax] = 0;
    this.#open -= 1;
    while (
      this.#acknowledged < this.#last &&
      this.#isOpen[(this.#acknowledged + 1) % sessionWindowMax] === 0
    ) {
      this.#acknowledged += 1;
    }
    if (this.#waiting.size === 0) return;
    for (const waiting of this.#waiting) {
      if (this.#isFull) return;
      // Do not send a write whose deadline has already passed.
      if (this.#clock.nowMs() >= waiting.deadlineMs) waiting.refuse();
      else waiting.wake(this.#next());
    }
  }

  #next(): number {
    this.#last += 1;
    this.#isOpen[this.#last % sessionWindowMax] = 1;
    this.#open += 1;
    return this.#last;
  }

  get #isFull(): boolean {
    return this.#last - this.acknowledged >= sessionWindowMax;
  }
}

function rateLimited(why: string): EngineError {
  const what = `this session has ${sessionWindowMax} writes in flight, and ${why}`;
  return new EngineError("RATE_LIMITED", what);
}
