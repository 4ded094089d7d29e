import type { Timer } from "../../base/ports/clock.ts";
import { atDate } from "../../coordination/internal/date-alarm.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { ClockLead } from "./clock-lead.ts";

/** Tells a running attempt that its job's deadline has passed, unless only this machine's clock says so. */
export class DeadlineTimer {
  readonly #store: QueueStore;
  readonly #lead: ClockLead;
  readonly #deadline: number;
  readonly #onPassed: () => void;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(store: QueueStore, lead: ClockLead, deadline: number, onPassed: () => void) {
    this.#store = store;
    this.#lead = lead;
    this.#deadline = deadline;
    this.#onPassed = onPassed;
  }

  /** Holds even if a blocked event loop has kept the timer from firing. */
  get hasPassed(): boolean {
    return this.#store.now() - this.#lead.knownMs >= this.#deadline;
  }

  /** Calls `onPassed` before it resolves if the deadline has passed already. Never rejects. */
  async start(): Promise<void> {
    // If the other members cannot be asked, the last comparison of the clocks stands.
    if (this.hasPassed) await Promise.allSettled([this.#lead.now()]);
    if (this.#isStopped) return;
    if (this.hasPassed) return this.#onPassed();
    const time = this.#deadline + this.#lead.knownMs;
    this.#timer = atDate(this.#store.clock, time, () => void this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }
}
