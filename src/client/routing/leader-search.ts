import type { Clock } from "../../base/ports/clock.ts";

/** The scout (the one call that probes for a leader) waits for this fraction of its backoff. */
const scoutShare = 0.2;
/** Backoffs up to this long are not shortened. */
const scoutPauseMinMs = 20;
/** Fallback delay for calls that are waiting for `found`, in case it is never called. */
const expectingMs = 250;
/**
 * Calls beyond this number leave it to the others to probe a local socket, and wait up to `crowdMs`.
 * Their retries would take CPU time from the process that they are waiting for.
 */
const crowdCalls = 32;
const crowdMs = 2_000;

/**
 * Coordinates a client's calls that are waiting for a leader. One call, the scout, retries often.
 * The others wait for their full backoff, but all wake as soon as any call succeeds. A client with
 * thousands of calls thus finds a new leader quickly without flooding the nodes.
 */
export class LeaderSearch {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();
  #hasScout = false;
  #expectsNotification = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Waits up to `delayMs`, or rejects with `signal.reason`. Set `isCheap` if an attempt puts no
   * load on a node or the network; the scout's delay then need not grow.
   *
   * After `expectNotification`, the delay is extended, but to no more than half of `remainingMs`.
   */
  async wait(
    delayMs: number,
    signal: AbortSignal | undefined,
    isCheap = false,
    remainingMs = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    if (
      isCheap &&
      (this.#hasScout || this.#expectsNotification) &&
      this.#waiting.size >= crowdCalls
    ) {
      return await this.#pause(Math.max(delayMs, Math.min(crowdMs, remainingMs / 2)), signal);
    }
    if (this.#expectsNotification) {
      return await this.#pause(Math.max(delayMs, Math.min(expectingMs, remainingMs / 2)), signal);
    }
    const isScout = !this.#hasScout;
    if (isScout) this.#hasScout = true;
    try {
      await this.#pause(isScout ? scoutPauseMs(delayMs, isCheap) : delayMs, signal);
    } finally {
      if (isScout) this.#hasScout = false;
    }
  }

  /** Announces that `found` will be called, so calls can retry less often until then. */
  expectNotification(): void {
    this.#expectsNotification = true;
  }

  /** Wakes all waiting calls, because a call has succeeded. */
  found(): void {
    this.#expectsNotification = false;
    if (this.#waiting.size === 0) return;
    for (const wake of [...this.#waiting]) wake();
  }

  #pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        timer.cancel();
        signal?.removeEventListener("abort", onAbort);
        this.#waiting.delete(wake);
        settle();
      };
      const onAbort = (): void => end(() => reject(signal?.reason));
      const wake = (): void => end(resolve);
      const timer = this.#clock.setTimer(delayMs, wake);
      this.#waiting.add(wake);
      if (signal?.aborted) onAbort();
      else signal?.addEventListener("abort", onAbort, { once: true });
    });
  }
}

function scoutPauseMs(delayMs: number, isCheap: boolean): number {
  return Math.max(Math.min(delayMs, scoutPauseMinMs), isCheap ? 0 : delayMs * scoutShare);
}
