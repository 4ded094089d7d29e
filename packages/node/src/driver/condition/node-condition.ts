import type { NodeIdentity, RaftOptions } from "@d-engine/core";
import type { LeaderSilence } from "../leadership/leader-silence.js";
import { DiskFailover, type ReliefSetup } from "./disk-failover.js";
import type { HealthFacts } from "./health.js";
import { LoopWatch } from "./loop-watch.js";
import { TurnWatch, type TurnWatchSetup } from "./turn-watch.js";

export interface NodeConditionSetup extends ReliefSetup, TurnWatchSetup {
  readonly storage: { readonly identity: Pick<NodeIdentity, "joinedAt"> };
  readonly raftOptions: Pick<RaftOptions, "autoPromote">;
  readonly silence: LeaderSilence;
}

/** A block of the event loop that people are told of. */
const toldMsMin = 3_000;

/** What keeps a node from its work: its disk, its event loop, a leader that is not heard. */
export class NodeCondition {
  /** How long turns of the event loop are. */
  readonly turns: TurnWatch;
  readonly #setup: NodeConditionSetup;
  readonly #relief: DiskFailover;
  readonly #loop: LoopWatch;

  constructor(setup: NodeConditionSetup) {
    this.#setup = setup;
    this.#relief = new DiskFailover(setup);
    this.#loop = new LoopWatch(setup.clock);
    this.turns = new TurnWatch(setup);
  }

  /** How long the event loop was blocked since the start, all in all. */
  get loopBlockedMs(): number {
    return this.#loop.blockedMs;
  }

  /** Whether the disk has room for more than upkeep. */
  get hasRoom(): boolean {
    return this.#setup.loop.room.available;
  }

  /** Whether new writes are refused for want of room: not while somebody else can take them. */
  get refusesWrites(): boolean {
    return !this.hasRoom && this.#setup.node.isLeader && !this.#relief.isUnderWay;
  }

  /** Time has passed; the event loop was kept by something else for `lateMs`. */
  tick(lateMs = 0): void {
    this.turns.tick(lateMs);
    const blockedMs = this.#loop.tick(lateMs);
    if (blockedMs >= toldMsMin) {
      const seconds = (blockedMs / 1_000).toFixed(1);
      this.#setup.logger.warn(`the event loop was blocked for ${seconds} s: nobody was answered`);
    }
    this.#relief.review();
  }

  /** Returns whether new writes are refused from now on. */
  roomChanged(available: boolean): boolean {
    const { loop, logger } = this.#setup;
    loop.room.available = available;
    if (available) logger.info("the disk has room again for the log; writes are accepted");
    else logger.warn("the disk has no room for another log segment: this node takes no writes");
    this.#relief.review();
    return this.refusesWrites;
  }

  /** All but the state of the node, and whether it takes part. */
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

  /** As in `HealthFacts`. Leaders see to an odd number of voters (rule R12). */
  get awaitsVote(): boolean {
    const { node, storage, raftOptions } = this.#setup;
    const { id: self, last, configuration } = node.status();
    if (!raftOptions.autoPromote) return false;
    // It does not even know yet who the members are.
    if (last.index < storage.identity.joinedAt) return true;
    const { members } = configuration;
    const isPromotable = members.some(({ id, status }) => id === self && status === "promotable");
    return isPromotable && members.filter(({ status }) => status === "active").length % 2 === 0;
  }
}
