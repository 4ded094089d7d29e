import type { Clock } from "../../../base/ports/clock.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { ExpireCommand } from "../../../wire/codec/kv-command.ts";
import { Expiry, type ExpiryLoad } from "./expiry.ts";

export interface WallClockExpirySetup {
  readonly store: KvStateMachine;
  readonly clock: Clock;
  /** Whether this node is the leader and has applied its no-op entry. */
  readonly leads: () => boolean;
  readonly load: () => ExpiryLoad;
  readonly propose: (command: ExpireCommand) => Promise<void>;
}

/** Delay after a failed proposal, since the cause tends to persist. */
const retryDelayMs = 100;

/** Removes the keys whose `expiresAt` has passed, oldest first (rule: wall-clock-expiry). */
export class WallClockExpiry {
  readonly #setup: WallClockExpirySetup;
  readonly #sweep: Expiry;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(setup: WallClockExpirySetup) {
    const { store, clock } = setup;
    this.#setup = setup;
    this.#sweep = new Expiry(
      { expiredAt: (wallMs, after) => store.expiredByWallClock(wallMs, after) },
      { nowMs: () => clock.wallMs() },
      (command) => this.#propose(command as ExpireCommand),
      setup.load,
    );
  }

  tick(): void {
    if (this.dueMs <= this.#setup.clock.nowMs()) this.#sweep.pump();
  }

  /** Clock time at which the leader must remove the next key. */
  get dueMs(): number {
    const { store, clock, leads } = this.#setup;
    const deadlineMs = store.nextWallDeadlineMs;
    if (deadlineMs === undefined || !leads()) return Number.POSITIVE_INFINITY;
    return Math.max(this.#pausedUntilMs, clock.nowMs() + deadlineMs - clock.wallMs());
  }

  async #propose(command: ExpireCommand): Promise<void> {
    try {
      await this.#setup.propose(command);
    } catch (error) {
      this.#pausedUntilMs = this.#setup.clock.nowMs() + retryDelayMs;
      throw error;
    }
  }
}
