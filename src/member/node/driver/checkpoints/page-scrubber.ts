import type { Clock } from "../../../../base/ports/clock.ts";
import type { PagedState } from "../../../../raft/ports/page-store.ts";
import type { Counters } from "../metrics/metrics.ts";
import { Pacer } from "../snapshots/pacer.ts";

export interface PageScrubberSetup {
  readonly state: PagedState;
  readonly clock: Clock;
  readonly counters: Counters;
  /** The time before the first pass. 0 turns the scrubber off. */
  readonly intervalMs: number;
}

/** Later passes begin this many intervals apart, which is a day by default. */
const intervalsPerPass = 1_440;

/**
 * Reads all stored pages in the background, so that damage is found while backups and other members
 * still have the data. It works for one slice per tick, which is about 1 % of the time.
 */
export class PageScrubber {
  readonly #setup: PageScrubberSetup;
  #dueMs: number;
  /** The number of damaged pages at the end of the last pass. */
  #damaged = 0;
  #pass: Iterator<void> | undefined;

  constructor(setup: PageScrubberSetup) {
    this.#setup = setup;
    this.#dueMs = setup.intervalMs === 0 ? Infinity : setup.clock.nowMs() + setup.intervalMs;
  }

  /** @throws PageFailure */
  tick(): void {
    const { clock, state } = this.#setup;
    // Damage rarely comes alone, and writes can be kept only from damage that is known.
    const isUrgent = (state.damage?.count ?? 0) > this.#damaged;
    if (this.#pass === undefined && (isUrgent || clock.nowMs() >= this.#dueMs)) this.#begin();
    this.#slice(new Pacer(clock));
  }

  /** Runs a whole pass at full speed, unless `reset` ends it. Rejects with `PageFailure`. */
  async verify(): Promise<void> {
    const pacer = new Pacer(this.#setup.clock);
    for (this.#begin(); this.#pass !== undefined; await pacer.turn()) this.#slice(pacer);
    const { first } = this.#setup.state.damage ?? {};
    if (first !== undefined) throw first;
  }

  #begin(): void {
    const { state, clock, intervalMs } = this.#setup;
    if (intervalMs > 0) this.#dueMs = clock.nowMs() + intervalMs * intervalsPerPass;
    this.#pass = state.scrub();
  }

  #slice(pacer: Pacer): void {
    if (this.#pass === undefined) return;
    while (this.#pass.next().done !== true) if (pacer.spent) return;
    this.#pass = undefined;
    this.#damaged = this.#setup.state.damage?.count ?? 0;
    this.#setup.counters.pageScrubs += 1;
  }

  /** Abandons the pass, because a snapshot has replaced the state or the node is closing. */
  reset(): void {
    this.#pass = undefined;
  }
}
