import { checkNoOptions, hasOptions, rejectOptions } from "../client/api/arguments/no-options.ts";
import { WorldClock } from "../simulator/world/world-clock.ts";

/**
 * A virtual clock for the code under test. Time does not advance while code runs or promises settle,
 * and then jumps to the next scheduled event.
 */
export class SimulatedClock extends WorldClock {
  /** Resolves after `delayMs` of virtual time, or rejects with `signal.reason` on abort. */
  sleep(delayMs: number, signal?: AbortSignal, ...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("sleep", extra);
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        timer.cancel();
        reject(signal?.reason);
      };
      const timer = this.setTimer(delayMs, () => {
        signal?.removeEventListener("abort", onAbort);
        resolve();
      });
      if (signal?.aborted) onAbort();
      else signal?.addEventListener("abort", onAbort, { once: true });
    });
  }

  /** Like `AbortSignal.timeout`: aborts with a `TimeoutError` after `delayMs` of virtual time. */
  abortAfter(delayMs: number, ...extra: []): AbortSignal {
    checkNoOptions("abortAfter", extra);
    const controller = new AbortController();
    this.setTimer(delayMs, () =>
      controller.abort(new DOMException(`timed out after ${delayMs} ms`, "TimeoutError")),
    );
    return controller.signal;
  }
}
