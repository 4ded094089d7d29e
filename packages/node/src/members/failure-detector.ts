import type { Clock, NodeId } from "@d-engine/core";
import type { LeaderTracker } from "../driver/leadership/leader-tracker.js";

export interface WitnessedSilenceSetup {
  readonly self: NodeId;
  readonly leader: Pick<LeaderTracker, "current" | "subscribe">;
  readonly clock: Clock;
}

/** Time passes in steps of at most 250 ms where a process runs. */
const breakMs = 1_000;

/**
 * For how long a leader can say that a member was silent: since it leads, and since its own process last stood still.
 * After that the answers that came meanwhile are still to be read, and everybody seems to have been silent.
 */
export class FailureDetector {
  readonly #setup: WitnessedSilenceSetup;
  #sinceMs: number;
  #tickMs: number;

  constructor(setup: WitnessedSilenceSetup) {
    this.#setup = setup;
    this.#tickMs = setup.clock.nowMs();
    this.#sinceMs = this.#tickMs;
    setup.leader.subscribe(() => this.#begin());
  }

  /** Time has passed. */
  tick(): void {
    const nowMs = this.#setup.clock.nowMs();
    if (nowMs - this.#tickMs > breakMs) this.#begin();
    this.#tickMs = nowMs;
  }

  /** As much as was witnessed of these milliseconds. */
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
