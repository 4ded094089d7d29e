import type { Clock, Timer } from "../../base/ports/clock.ts";
import { LeaseTime } from "../../client/api/kv/lease-time.ts";
import { underLock } from "../../coordination/internal/scopes.ts";
import { ExecutionError } from "./errors.ts";
import type { Lock } from "./lock.ts";

/** Aborts when the lock is lost. As in redlock, `error` holds the reason. */
export type RedlockAbortSignal = AbortSignal & { error?: Error };

export interface ExtenderSetup {
  readonly clock: Clock;
  readonly lock: Lock;
  /** Length of each extension, in milliseconds. */
  readonly duration: number;
  /** How many milliseconds before expiry to extend the lock. */
  readonly earlyMs: number;
}

/** Runs `routine`, extending the lock until it finishes, and then releases the lock. */
export async function whileExtended<Result>(
  setup: ExtenderSetup,
  routine: (signal: RedlockAbortSignal) => Promise<Result> | Result,
): Promise<Result> {
  const extender = new Extender(setup);
  let result: Result;
  try {
    result = await underLock(routine, extender.signal);
  } catch (error) {
    // Rethrow the routine's error. The error event and the signal already report a lost lock.
    await extender.finish().catch(() => undefined);
    throw error;
  }
  await extender.finish();
  return result;
}

class Extender {
  readonly signal: RedlockAbortSignal;
  readonly #setup: ExtenderSetup;
  readonly #controller = new AbortController();
  /** Aborts when the lock is lost or no longer needed. */
  readonly #ended = new AbortController();
  readonly #time: LeaseTime;
  readonly #forgetWake: () => void;
  #lock: Lock;
  #timers: readonly Timer[] = [];
  #extending: Promise<void> | undefined;

  constructor(setup: ExtenderSetup) {
    this.#setup = setup;
    this.#lock = setup.lock;
    this.signal = this.#controller.signal;
    this.#time = LeaseTime.of(setup.clock);
    // Timers may stop while the machine sleeps, but the lock still expires.
    this.#forgetWake = this.#time.onWake(() => this.#arm());
    this.#arm();
  }

  /** Stops extending and releases the lock. Rejects if the lock was already lost. */
  async finish(): Promise<void> {
    this.#end();
    await this.#extending;
    await this.#lock.release();
  }

  #arm(): void {
    const { clock, earlyMs } = this.#setup;
    const leftMs = Math.max(0, this.#lock.untilMs - this.#time.nowMs());
    for (const timer of this.#timers) timer.cancel();
    this.#timers = [
      clock.setTimer(leftMs, () => this.#lose(new ExecutionError("the lock has expired", []))),
      clock.setTimer(Math.max(0, leftMs - earlyMs), () => {
        this.#extending ??= this.#extend().finally(() => {
          this.#extending = undefined;
        });
      }),
    ];
  }

  async #extend(): Promise<void> {
    const { signal } = this.#ended;
    try {
      // Retries until the lock expires, but fails immediately if the resources are no longer ours.
      const settings = { retryCount: -1, signal };
      const extended = await this.#lock.redlock.extend(this.#lock, this.#setup.duration, settings);
      this.#lock = extended;
      if (!signal.aborted) this.#arm();
    } catch (error) {
      if (!signal.aborted) this.#lose(error as Error);
    }
  }

  #lose(error: Error): void {
    this.#end();
    this.signal.error = error;
    this.#controller.abort(error);
  }

  #end(): void {
    this.#forgetWake();
    for (const timer of this.#timers) timer.cancel();
    this.#ended.abort();
  }
}
