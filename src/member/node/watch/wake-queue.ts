import type { Clock } from "../../../base/ports/clock.ts";
import { Fifo } from "../driver/fifo.ts";
import type { HubWatch } from "./hub-watch.ts";

/**
 * Notifies watch readers asynchronously, so that their code never runs while an entry is being
 * applied. Many readers, or many events, are spread over several event-loop iterations.
 */
export class WakeQueue {
  readonly #clock: Clock;
  readonly #sliceMax: number;
  readonly #notify: (watch: HubWatch) => number;
  readonly #queue = new Fifo<HubWatch>();
  #scheduled = false;

  /** `notify` returns the number of events that it has processed. */
  constructor(clock: Clock, sliceMax: number, notify: (watch: HubWatch) => number) {
    this.#notify = notify;
    this.#clock = clock;
    this.#sliceMax = sliceMax;
  }

  add(watch: HubWatch): void {
    if (watch.wakeQueued) return;
    watch.wakeQueued = true;
    this.#queue.push(watch);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#queue.length === 0) return;
    this.#scheduled = true;
    this.#clock.defer(() => {
      this.#scheduled = false;
      let steps = 0;
      while (steps < this.#sliceMax) {
        const watch = this.#queue.shift();
        if (watch === undefined) break;
        watch.wakeQueued = false;
        steps += 1 + this.#notify(watch);
      }
      this.#schedule();
    });
  }
}
