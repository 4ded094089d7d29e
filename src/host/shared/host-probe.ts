import type { Clock } from "../../base/ports/clock.ts";
import type { GuestDirectory } from "../../member/server/local/guest-directory.ts";
import { awaitHolderResponse } from "../../store/storage/node/lock-holder.ts";

/** Measures for how long the event loop of a lock's holder has not run, with one request at a time. */
export class HostProbe {
  readonly #clock: Clock;
  readonly #ask: () => Promise<void>;
  #askedMs: number | undefined;

  /** `ask` resolves when the holder has responded or is gone. */
  constructor(clock: Clock, ask: () => Promise<void>) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /** Probes the holder of `directory`. The pending request ends when `signal` aborts. */
  static of({ lockDirectory, system }: GuestDirectory, signal: AbortSignal): HostProbe {
    return new HostProbe(system.clock, () => awaitHolderResponse(lockDirectory, signal, system));
  }

  /** Returns the age of the pending request. If there is none, sends one and returns 0. */
  poll(): number {
    const nowMs = this.#clock.nowMs();
    if (this.#askedMs !== undefined) return nowMs - this.#askedMs;
    this.#askedMs = nowMs;
    const end = (): void => {
      this.#askedMs = undefined;
    };
    // A request that fails shows no silent holder, so calls time out with their own errors.
    this.#ask().then(end, end);
    return 0;
  }
}
