import type { CancelSignal } from "../../base/ports/cancel-signal.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";

/**
 * - `handed`: the predecessor's release showed that the successor is now the holder.
 * - `left`: the predecessor has left, and the successor must read the queue again.
 * - `slow`: the predecessor is still there, and the successor must watch it.
 */
export type HandoverResult = "handed" | "left" | "slow";

/** The entry that waits directly behind another. */
export interface Successor {
  readonly key: string;
  readonly token: number;
  readonly handover: Handover;
}

/**
 * How long a successor relies on a holder before it opens a watch. Only a watch notices that an
 * operator has deleted the holder's key.
 */
const patienceMs = 20;

/**
 * Passes a lock to the next waiter if both share a lease. The holder's release also tests the
 * waiter's key, so the waiter needs neither a watch nor another read.
 */
export class Handover {
  /** The latest revision at which this entry's key is known to have existed. */
  seenRevision = 0;
  readonly #clock: Clock;
  #successor: Successor | undefined;
  #notify: ((result: HandoverResult) => void) | undefined;
  #timer: Timer | undefined;
  #isWaiting = true;
  #onLeaving: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get successor(): Successor | undefined {
    return this.#successor;
  }

  /** Waits on behalf of the entry directly behind this one. Rejects with `signal.reason`. */
  wait(successor: Successor, signal: CancelSignal): Promise<HandoverResult> {
    signal.throwIfAborted();
    this.#settle("left");
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        reject(signal.reason);
        this.#settle("left");
      };
      signal.addEventListener("abort", onAbort);
      this.#successor = successor;
      const notify = (result: HandoverResult): void => {
        signal.removeEventListener("abort", onAbort);
        resolve(result);
      };
      this.#notify = notify;
      this.#limitWait();
    });
  }

  /**
   * Records that this entry has become the holder or is leaving. Until then its successor needs no
   * watch, because this entry watches those ahead of both.
   */
  stopWaiting(): void {
    this.#isWaiting = false;
    this.#limitWait();
  }

  /** Records that this entry is about to delete its key. */
  leaving(): void {
    this.stopWaiting();
    this.#onLeaving?.();
  }

  /**
   * Lets this entry, which has just become the holder, run first: resolves when it releases the lock,
   * or after two event-loop iterations. If the former holder then asks again, its write shares a
   * sync with that release instead of delaying it.
   */
  runFirst(): Promise<void> {
    return new Promise((resolve) => {
      this.#onLeaving = resolve;
      this.#clock.defer(() => this.#clock.defer(resolve));
    });
  }

  /** Records that this entry has left. `heir` is the successor that its release found in the queue. */
  end(heir: Successor | undefined): void {
    this.#settle(heir !== undefined && heir === this.#successor ? "handed" : "left");
  }

  #limitWait(): void {
    if (this.#isWaiting || this.#successor === undefined) return;
    this.#timer ??= this.#clock.setTimer(patienceMs, () => this.#settle("slow"));
  }

  #settle(result: HandoverResult): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#successor = undefined;
    this.#notify?.(result);
    this.#notify = undefined;
  }
}
