import type { Clock, Timer } from "../../../base/ports/clock.ts";

/** Calls that began at about the same time. */
export interface CallGroup {
  readonly sinceMs: number;
  readonly timer: Timer;
  pending: number;
}

const slowMsMax = 2_000;
/** Calls that begin within this time share a timer, because one for each would cost too much. */
const groupMs = 100;
/** A timer that is this late shows that this process was blocked. */
const lateMs = 1_000;

/**
 * Resolves once `SlowCalls.blocks` is up to date. After a block, a socket's event and the callbacks that it
 * defers run before the overdue timers.
 */
export function blocksCounted(clock: Pick<Clock, "defer">): Promise<void> {
  return new Promise((resolve) => clock.defer(() => clock.defer(resolve)));
}

/** Notices calls that have been waiting for about two seconds, or 40 % of a shorter timeout. */
export class SlowCalls {
  /** How often calls were slow because this process was blocked. */
  blocks = 0;
  readonly #clock: Clock;
  readonly #slowMs: number;
  #current: CallGroup | undefined;

  constructor(clock: Clock, timeoutMs = Number.POSITIVE_INFINITY) {
    this.#slowMs = Math.min(slowMsMax, timeoutMs * 0.4);
    this.#clock = clock;
  }

  /** Records a call, which must be ended with `leave`. */
  enter(onSlow: () => void): CallGroup {
    const nowMs = this.#clock.nowMs();
    let group = this.#current;
    if (group === undefined || nowMs - group.sinceMs >= groupMs) {
      this.reset();
      group = this.#newGroup(nowMs, onSlow);
      this.#current = group;
    }
    group.pending += 1;
    return group;
  }

  leave(group: CallGroup): void {
    group.pending -= 1;
    if (group.pending === 0 && group !== this.#current) group.timer.cancel();
  }

  /** Stops the timer that is kept for further calls. */
  reset(): void {
    if (this.#current?.pending === 0) this.#current.timer.cancel();
    this.#current = undefined;
  }

  #newGroup(sinceMs: number, onSlow: () => void): CallGroup {
    const timer = this.#clock.setTimer(this.#slowMs, () => {
      if (group.pending === 0) return;
      if (this.#clock.nowMs() - sinceMs > this.#slowMs + lateMs) this.blocks += 1;
      onSlow();
    });
    const group = { sinceMs, timer, pending: 0 };
    return group;
  }
}
