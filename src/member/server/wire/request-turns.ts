import type { Clock } from "../../../base/ports/clock.ts";
import { Fifo } from "../../node/driver/fifo.ts";
import { TurnBudget } from "../../node/driver/turn-budget.ts";
import type { PortMetrics } from "./port-metrics.ts";

/** Time that client requests may use in one event-loop iteration. */
const sliceMs = 10;

/**
 * Time-slices request handling among a port's connections. Node.js reads every ready socket before
 * doing anything else, so a burst from many clients would delay heartbeats and votes.
 *
 * A connection is queued at most once and is not read while it waits, so the queue is bounded by
 * the number of connections.
 */
export class RequestTurns {
  readonly #clock: Clock;
  readonly #metrics: PortMetrics;
  readonly #budget: TurnBudget;
  readonly #waiting = new Fifo<() => void>();
  #isScheduled = false;

  constructor(clock: Clock, metrics: PortMetrics) {
    this.#clock = clock;
    this.#metrics = metrics;
    this.#budget = new TurnBudget(clock, sliceMs);
  }

  /** Whether this iteration's time slice is used up. */
  readonly isSpent = (): boolean => this.#budget.isSpent();

  /** Whether a new request must wait, because the slice is used up or others are already queued. */
  get isBusy(): boolean {
    return this.#waiting.length > 0 || this.isSpent();
  }

  /** Calls `resume` in a later iteration, after the connections that are already queued. */
  wait(resume: () => void): void {
    this.#metrics.requestWaits = (this.#metrics.requestWaits ?? 0) + 1;
    this.#waiting.push(resume);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.defer(() => {
      while (this.#waiting.length > 0 && !this.isSpent()) this.#waiting.shift()?.();
      this.#isScheduled = false;
      if (this.#waiting.length > 0) this.#schedule();
    });
  }
}
