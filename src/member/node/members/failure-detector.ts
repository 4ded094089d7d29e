import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { LeaderTracker } from "../driver/leadership/leader-tracker.ts";

export interface FailureDetectorSetup {
  readonly self: NodeId;
  readonly leader: Pick<LeaderTracker, "current" | "subscribe">;
  readonly clock: Clock;
}

/** A longer gap between ticks means a stall, as a running process ticks at least every 250 ms. */
const stallMs = 1_000;

/**
 * Caps a member's measured silence at the time that this leader could observe: the time since this
 * node became leader and since its process last stalled. Right after a stall, responses are still
 * unread, so every member would otherwise appear silent.
 */
export class FailureDetector {
  readonly #setup: FailureDetectorSetup;
  #sinceMs: number;
  #tickMs: number;

  constructor(setup: FailureDetectorSetup) {
    this.#setup = setup;
    this.#tickMs = setup.clock.nowMs();
    this.#sinceMs = this.#tickMs;
    setup.leader.subscribe(() => this.#begin());
  }

  /** Detects stalls of this process. */
  tick(): void {
    const nowMs = this.#setup.clock.nowMs();
    if (nowMs - this.#tickMs > stallMs) this.#begin();
    this.#tickMs = nowMs;
  }

  /** Returns the part of `silentMs` that this leader observed. */
  of(silentMs: number): number {
    const { self, leader, clock } = this.#setup;
    if (leader.current?.leaderId !== self) return 0;
    this.tick();
    return Math.min(silentMs, clock.nowMs() - this.#sinceMs);
  }

  #begin(): void {
    this.#sinceMs = this.#setup.clock.nowMs();
  }
}
