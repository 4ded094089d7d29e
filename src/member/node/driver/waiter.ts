import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";

/** The number and size of pending calls. Waiters update it as they open and close. */
export class Gauge {
  count = 0;
  bytes = 0;
}

/**
 * One caller's promise. It settles exactly once, by completion, failure or abort, whichever comes
 * first. Every call allocates one, so keep it small.
 *
 * @typeParam In the input to `complete`, which `finish` converts to the caller's value
 */
export class Waiter<In> {
  readonly promise: Promise<unknown>;
  /** The call's deadline on the driver's clock. */
  deadlineMs: number;
  /** How often `restart` still has an effect. */
  restartsLeft = 0;
  readonly #gauge: Gauge;
  readonly #bytes: number;
  readonly #finish: (input: In) => unknown;
  #resolve!: (value: unknown) => void;
  #reject!: (error: unknown) => void;
  #open = true;
  #signal: CancelSignal | undefined;
  #onAbort: (() => void) | undefined;

  /** `bytes` is the memory that the call holds. It is counted in `gauge` until the call settles. */
  constructor(
    gauge: Gauge,
    bytes: number,
    deadlineMs: number,
    finish: (input: In) => unknown,
    signal: CancelSignal | undefined,
  ) {
    this.#gauge = gauge;
    this.#bytes = bytes;
    this.#finish = finish;
    this.deadlineMs = deadlineMs;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    gauge.count += 1;
    gauge.bytes += bytes;
    if (signal !== undefined) this.#watch(signal);
  }

  get open(): boolean {
    return this.#open;
  }

  /** Moves the deadline back to `deadlineMs` after a block (rule: blocked-calls). */
  restart(deadlineMs: number): void {
    if (this.restartsLeft === 0) return;
    this.restartsLeft -= 1;
    this.deadlineMs = Math.max(this.deadlineMs, deadlineMs);
  }

  complete(input: In): void {
    if (!this.#close()) return;
    try {
      this.#resolve(this.#finish(input));
    } catch (error) {
      this.#reject(error);
    }
  }

  fail(error: unknown): void {
    if (this.#close()) this.#reject(error);
  }

  #close(): boolean {
    if (!this.#open) return false;
    this.#open = false;
    this.#gauge.count -= 1;
    this.#gauge.bytes -= this.#bytes;
    if (this.#signal !== undefined) {
      this.#signal.removeEventListener("abort", this.#onAbort as () => void);
      this.#signal = undefined;
    }
    return true;
  }

  #watch(signal: CancelSignal): void {
    this.#signal = signal;
    const onAbort = (): void => this.fail(signal.reason);
    this.#onAbort = onAbort;
    signal.addEventListener("abort", this.#onAbort);
  }
}

/**
 * Fails all overdue waiters and returns the earliest remaining deadline, or infinity. The failed
 * waiters share one error, so a mass expiry costs one stack trace instead of thousands.
 */
export function expireWaiters<In>(
  waiters: readonly (Waiter<In> | undefined)[],
  nowMs: number,
  error: () => Error,
): number {
  let earliestMs = Number.POSITIVE_INFINITY;
  let shared: Error | undefined;
  for (const waiter of waiters) {
    if (waiter === undefined || !waiter.open) continue;
    if (waiter.deadlineMs <= nowMs) {
      shared ??= error();
      waiter.fail(shared);
    } else if (waiter.deadlineMs < earliestMs) {
      earliestMs = waiter.deadlineMs;
    }
  }
  return earliestMs;
}
