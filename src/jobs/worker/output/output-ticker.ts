import type { Clock } from "../../../base/ports/clock.ts";
import type { LazySession } from "../../../client/api/sessions/lazy-session.ts";
import type { QueueStore } from "../../store/queue-store.ts";

const tickMs = 50;

interface Writer {
  /** Never rejects. */
  flush(): Promise<void>;
}

const tickers = new WeakMap<LazySession, OutputTicker>();

/**
 * Makes the running jobs of all queues store their output at the same moments, so that they share a sync
 * (rule: shared-output). It holds each writer once, and stops after a tick that finds none.
 */
export class OutputTicker {
  readonly #clock: Clock;
  readonly #due = new Set<Writer>();
  readonly #urgent = new Set<Writer>();
  #isTicking = false;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the ticker of all queues that write to the same store. */
  static of({ session, clock }: QueueStore): OutputTicker {
    const ticker = tickers.get(session) ?? new OutputTicker(clock);
    tickers.set(session, ticker);
    return ticker;
  }

  /** Flushes `writer` with the next tick, or at once if the ticker has stopped. */
  flushLater(writer: Writer): void {
    if (this.#isTicking) this.#due.add(writer);
    else this.flushSoon(writer);
  }

  /** Flushes `writer` once the running code has emitted all that it has. */
  flushSoon(writer: Writer): void {
    if (this.#urgent.size === 0) this.#clock.setTimer(0, () => flushAll(this.#urgent));
    this.#urgent.add(writer);
    if (!this.#isTicking) this.#scheduleTick();
  }

  #scheduleTick(): void {
    this.#isTicking = true;
    this.#clock.setTimer(tickMs, () => {
      this.#isTicking = false;
      if (this.#due.size > 0) this.#scheduleTick();
      flushAll(this.#due);
    });
  }
}

function flushAll(writers: Set<Writer>): void {
  for (const writer of writers) void writer.flush();
  writers.clear();
}
