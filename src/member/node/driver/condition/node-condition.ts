import type { RaftOptions } from "../../../../raft/options.ts";
import type { NodeIdentity } from "../../../../raft/ports/storage-engine.ts";
import type { LeaderSilence } from "../leadership/leader-silence.ts";
import { DiskFailover, type DiskFailoverSetup } from "./disk-failover.ts";
import type { HealthFacts } from "./health.ts";
import { LoopWatch } from "./loop-watch.ts";
import { TurnWatch, type TurnWatchSetup } from "./turn-watch.ts";

export interface NodeConditionSetup extends DiskFailoverSetup, TurnWatchSetup {
  readonly storage: { readonly identity: Pick<NodeIdentity, "joinedAt"> };
  readonly raftOptions: Pick<RaftOptions, "autoPromote">;
  readonly silence: LeaderSilence;
}

/** Event-loop stalls at least this long are logged. */
const warnMsMin = 3_000;

/** Monitors what can impair a node: its disk, its event loop and its contact with the leader. */
export class NodeCondition {
  /** Measures the duration of event-loop iterations. */
  readonly turns: TurnWatch;
  readonly #setup: NodeConditionSetup;
  readonly #failover: DiskFailover;
  readonly #loop: LoopWatch;

  constructor(setup: NodeConditionSetup) {
    this.#setup = setup;
    this.#failover = new DiskFailover(setup);
    this.#loop = new LoopWatch(setup.clock);
    this.turns = new TurnWatch(setup);
  }

  /** Total time the event loop has been blocked since startup. */
  get loopBlockedMs(): number {
    return this.#loop.blockedMs;
  }

  /** Whether the disk has space for more than maintenance writes. */
  get hasRoom(): boolean {
    return this.#setup.loop.room.available;
  }

  /** Whether a full disk makes this leader reject writes. False during a leadership transfer. */
  get refusesWrites(): boolean {
    return !this.hasRoom && this.#setup.node.isLeader && !this.#failover.inProgress;
  }

  /** Handles a tick that the event loop delayed by `lateMs`. */
  tick(lateMs = 0): void {
    this.turns.tick(lateMs);
    const blockedMs = this.#loop.tick(lateMs);
    if (blockedMs >= warnMsMin) {
      const seconds = (blockedMs / 1_000).toFixed(1);
      this.#setup.logger.warn(
        `the event loop was blocked for ${seconds} s; no requests were served`,
      );
    }
    this.#failover.review();
  }

  /** Records a change in free disk space. Returns whether new writes are now rejected. */
  roomChanged(available: boolean): boolean {
    const { loop, logger } = this.#setup;
    loop.room.available = available;
    if (available) logger.info("disk space for the log is available again; accepting writes");
    else
      logger.warn("the disk has no space for another log segment: this node is rejecting writes");
    this.#failover.review();
    return this.refusesWrites;
  }

  /** Returns the health inputs, except the lifecycle state and the bootstrap status. */
  facts(): Omit<HealthFacts, "state" | "waitsFor"> {
    const { node, clock, loop, silence } = this.#setup;
    const { role, leaderId, leaderReady } = node.status();
    return {
      role,
      awaitsVote: this.awaitsVote,
      leaderId,
      leaderReady,
      leaderSilentMs: silence.leaderMs,
      diskWaitMs: loop.latencies.diskWaitMs(clock.nowMs()),
      hasRoom: this.hasRoom,
      loopOwedMs: this.#loop.owedMs,
    };
  }

  /** See `HealthFacts.awaitsVote`. Leaders promote learners to keep the voter count odd. */
  get awaitsVote(): boolean {
    const { node, storage, raftOptions } = this.#setup;
    const { id: self, last, configuration } = node.status();
    // The node has not yet received the entry that added it, so it cannot know the members.
    if (last.index < storage.identity.joinedAt) return raftOptions.autoPromote;
    const { members } = configuration;
    const isPromotable = members.some(({ id, status }) => id === self && status === "promotable");
    if (!isPromotable) return false;
    const promotion = node.promotionOf(self);
    if (promotion === "prompt" || promotion === "manual") return promotion === "prompt";
    const voters = members.filter(({ status }) => status === "active");
    return raftOptions.autoPromote && voters.length % 2 === 0;
  }
}
