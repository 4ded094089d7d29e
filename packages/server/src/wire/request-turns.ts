import type { Clock } from "@d-engine/core";
import { Fifo, TurnBudget } from "@d-engine/node";
import type { PortMetrics } from "./port-metrics.js";

/** What the requests of clients may take of one turn of the event loop. */
const sliceMs = 10;

/**
 * Shares the time for taking up requests among the connections of a port. Node.js reads from all sockets that
 * have something before it does anything else, so a burst from many clients would hold up heartbeats and votes.
 *
 * A connection waits here at most once, and nothing more is read from its socket meanwhile. The line is
 * therefore bounded by the number of connections.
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

  /** Whether the time for requests is used up in this turn. */
  readonly isSpent = (): boolean => this.#budget.isSpent();

  /** Whether what arrives now has to wait: it must not overtake those that do. */
  get isBusy(): boolean {
    return this.#waiting.length > 0 || this.isSpent();
  }

  /** Calls `goOn` in a later turn, after those that wait already. */
  wait(goOn: () => void): void {
    this.#metrics.requestWaits = (this.#metrics.requestWaits ?? 0) + 1;
    this.#waiting.push(goOn);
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
