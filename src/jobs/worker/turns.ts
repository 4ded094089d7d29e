import type { Clock, Timer } from "../../base/ports/clock.ts";

export interface TurnsSetup {
  readonly clock: Pick<Clock, "nowMs" | "setTimer">;
  /** This worker's position among the queue's workers, and their number. */
  readonly place: { readonly rank: number; readonly workers: number };
  readonly isInCluster: () => boolean;
  /** Called when the others have had their chance. */
  readonly onTurn: () => void;
}

/** Long enough for a worker on another machine to hear of a job and to ask for it. */
const courtesyMs = 25;
/** How long a worker keeps more than its share of a concurrency limit before it offers that to the others. */
const tenureMs = 200;
/** The multiples of this number spread evenly between whole numbers, even if only some of them occur. */
const spread = (Math.sqrt(5) - 1) / 2;

/**
 * Shares scarce jobs among the workers of a cluster (rule: job-turns). The worker beside the leader hears
 * of each job first, and so would get them all. Soon after each wake-up, a worker may take all that is left.
 */
export class Turns {
  readonly #setup: TurnsSetup;
  #courtesy: Timer | undefined;
  /** Whether the worker leaves the latest jobs to another, until `#courtesy` ends. */
  #isWaiting = false;
  /** Whether the others have had their chance since the worker last found nothing. */
  #mayExceed = true;
  #tenureEndMs: number | undefined;

  constructor(setup: TurnsSetup) {
    this.#setup = setup;
  }

  /**
   * Notes that jobs have become claimable. All workers see the same `ticket`, which rises each time.
   * `wasDry` says whether this worker had found nothing to claim before.
   */
  onWake(ticket: number, wasDry: boolean): void {
    if (!this.#applies) return;
    const { rank, workers } = this.#setup.place;
    if (Math.floor(((ticket * spread) % 1) * workers) === rank) this.#isWaiting = false;
    else if (wasDry) this.#isWaiting = true;
    if (wasDry) this.#mayExceed = false;
    this.#courtesy ??= this.#setup.clock.setTimer(courtesyMs, this.#resume);
  }

  /** Returns how many jobs a worker that ends none may claim. `limit` is the queue's concurrency limit. */
  mayClaim(limit: number | null, running: number): number {
    if (!this.#applies) return Number.POSITIVE_INFINITY;
    if (limit === null) return this.#isWaiting ? 0 : Number.POSITIVE_INFINITY;
    if (this.#mayExceed) return Number.POSITIVE_INFINITY;
    const share = limit / this.#setup.place.workers;
    return Math.max(0, (this.#isWaiting ? Math.floor(share) : Math.ceil(share)) - running);
  }

  /** Returns how many jobs a worker may claim in the exchange that ends `ending` of its `running` ones. */
  mayReplace(limit: number | null, running: number, ending: number): number {
    if (limit === null || !this.#applies) return Number.POSITIVE_INFINITY;
    const nowMs = this.#setup.clock.nowMs();
    const excess = running - Math.floor(limit / this.#setup.place.workers);
    this.#tenureEndMs = excess > 0 ? (this.#tenureEndMs ?? nowMs + tenureMs) : undefined;
    if (nowMs < (this.#tenureEndMs ?? Infinity)) return Math.max(ending, ending - excess);
    if (excess <= ending) this.#tenureEndMs = undefined;
    // The exchange wakes all workers, and so starts a new courtesy.
    this.stop();
    this.#isWaiting = true;
    this.#mayExceed = false;
    return Math.max(0, ending - excess);
  }

  /** Call when an exchange is over. A failed exchange has woken no other worker. */
  onExchanged(): void {
    if (this.#isWaiting) this.#courtesy ??= this.#setup.clock.setTimer(courtesyMs, this.#resume);
  }

  stop(): void {
    this.#courtesy?.cancel();
    this.#courtesy = undefined;
  }

  get #applies(): boolean {
    return this.#setup.place.workers > 1 && this.#setup.isInCluster();
  }

  readonly #resume = (): void => {
    this.#courtesy = undefined;
    this.#isWaiting = false;
    this.#mayExceed = true;
    this.#setup.onTurn();
  };
}
