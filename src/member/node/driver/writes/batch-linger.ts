import type { Clock, Timer } from "../../../../base/ports/clock.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { Latencies } from "../metrics/latencies.ts";
import { isWorthBatching } from "./proposal-pace.ts";

export interface BatchLingerSetup {
  readonly node: RaftNode;
  readonly clock: Clock;
  readonly latencies: Latencies;
  /** Returns the number of writes not yet proposed. */
  readonly queued: () => number;
  /** Returns the number of pending writes, including queued ones. */
  readonly unanswered: () => number;
  /** Called when the linger time expires and the queued writes must be proposed. */
  readonly onExpired: () => void;
}

/**
 * The next proposal waits until this fraction of the callers that were pending before the last
 * commit have sent another write.
 */
const awaitedShare = 7 / 8;
/**
 * The leader delays proposals (lingers) only while it has credit. It gains credit when callers
 * write again in time and loses credit when a wait expires, breaking even if one wait in four
 * succeeds. Without credit, it tries lingering once every 32 proposals.
 */
const credits = { max: 16, callersCame: 3, expired: -1, notWaited: 1 / 32, needed: 1 } as const;
/**
 * Linger for up to two ticks, since the first tick may come at any point during a normal commit.
 */
const ticksMax = 2;

/**
 * Decides how long a busy leader delays writes (lingers) in order to batch them. Writes first wait
 * for the preceding entries to commit (`isWorthBatching`). The callers of those entries often write
 * again immediately and would just miss the next proposal, so the proposal waits for them too. That
 * wait is limited to the duration of one commit, which is the delay those callers would otherwise
 * incur. A longer wait gains little throughput, and would multiply the latency of a single write.
 *
 * If calls arrive at a fixed rate rather than after each response, every wait for returning callers
 * expires and the leader stops lingering.
 */
export class BatchLinger {
  readonly #setup: BatchLingerSetup;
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

  constructor(setup: BatchLingerSetup) {
    this.#setup = setup;
  }

  /** Number of times that the linger time expired. */
  get expired(): number {
    return this.#expired;
  }

  get isOn(): boolean {
    return this.#awaits !== "nothing";
  }

  /** Starts or continues lingering, and returns whether the queued writes should wait. */
  holds(): boolean {
    const { node, clock, latencies, queued, unanswered } = this.#setup;
    if (this.#awaits !== "callers" && isWorthBatching(node, latencies)) {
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

  /** Called when the queued writes are proposed. */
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
