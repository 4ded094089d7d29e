import type { Clock, RaftNode, Timer } from "@d-engine/core";
import type { Latencies } from "../metrics/latencies.js";
import { isWorthGathering } from "./proposal-pace.js";

export interface GatheringSetup {
  readonly node: RaftNode;
  readonly clock: Clock;
  readonly latencies: Latencies;
  /** How many writes are not proposed yet. */
  readonly queued: () => number;
  /** How many writes are not answered yet, the queued ones included. */
  readonly unanswered: () => number;
  /** The queued writes must not wait any longer. */
  readonly onExpired: () => void;
}

/** The next proposal waits for this share of the callers who were waiting before the commit. */
const awaitedShare = 7 / 8;
/**
 * The leader waits for callers as long as it has credit. The credit lasts if the callers return in time in one of four
 * waits. Without credit, the leader tries a wait once in 32 proposals.
 */
const credits = { max: 16, callersCame: 3, expired: -1, notWaited: 1 / 32, needed: 1 } as const;
/** The first tick may come at any moment of an ordinary commit. */
const ticksMax = 2;

/**
 * Decides how long the writes of a busy leader wait for each other. First they wait until the entries before them
 * are committed (`isWorthGathering`). Callers who are answered then often write again at once, and would just miss
 * the next proposal. So it waits for them, too, but only for as long as a commit takes, which is what they would
 * lose otherwise.
 *
 * If calls arrive at a fixed rate instead of after each answer, every such wait expires and the leader stops waiting.
 */
export class BatchLinger {
  readonly #setup: GatheringSetup;
  #awaits: "nothing" | "commit" | "callers" = "nothing";
  #awaitedWrites = 0;
  #ticks = 0;
  #expired = 0;
  #timer: Timer | undefined;
  #credit: number = credits.max;
  readonly #expire = (): void => {
    this.#expired += 1;
    this.#endWith(this.#awaits === "callers" ? credits.expired : 0);
    this.#setup.onExpired();
  };

  constructor(setup: GatheringSetup) {
    this.#setup = setup;
  }

  /** How often a wait was used up. */
  get expired(): number {
    return this.#expired;
  }

  get isOn(): boolean {
    return this.#awaits !== "nothing";
  }

  /** Begins to gather, or goes on, and returns whether the queued writes should wait. */
  holds(): boolean {
    const { node, clock, latencies, queued, unanswered } = this.#setup;
    if (this.#awaits !== "callers" && isWorthGathering(node, latencies)) {
      this.#awaits = "commit";
      this.#awaitedWrites = awaitedShare * unanswered();
      return true;
    }
    if (queued() >= this.#awaitedWrites) return false;
    if (this.#awaits === "commit" && this.#credit >= credits.needed) {
      this.#awaits = "callers";
      this.#timer = clock.setTimer(latencies.recentCommitMs, this.#expire);
    }
    return this.#awaits === "callers";
  }

  tick(): void {
    if (this.isOn && ++this.#ticks === ticksMax) this.#expire();
  }

  /** The queued writes are being proposed. */
  end(): void {
    if (!this.isOn) return;
    this.#endWith(this.#awaits === "callers" ? credits.callersCame : credits.notWaited);
  }

  #endWith(credit: number): void {
    this.#credit = Math.min(this.#credit + credit, credits.max);
    this.#awaits = "nothing";
    this.#ticks = 0;
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
