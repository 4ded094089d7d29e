import type { Logger } from "@d-engine/core";
import {
  type Clock,
  isEngineError,
  type NodeId,
  type PeerStatus,
  type RaftNode,
} from "@d-engine/core";
import { successorOf } from "../leadership/successor.js";
import type { Latencies } from "../metrics/latencies.js";
import type { DiskRoom } from "./disk-room.js";

export interface ReliefSetup {
  readonly node: RaftNode;
  readonly loop: { readonly room: DiskRoom; readonly latencies: Latencies };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
  /** As `Driver.transferLeadership`. */
  readonly transfer: (target: NodeId) => Promise<void>;
}

/** A write that takes this many election timeouts keeps the leader from its work. */
const slowTimeouts = 3;
/** Pause between two attempts, in election timeouts: disks that are all bad must not play ball. */
const pauseTimeouts = 10;

/**
 * Lets another voter lead when this node's disk cannot: when it has no room and the other has
 * (rule R10), or when it hangs and those of a majority do not. With a majority of slow disks the
 * leader stays: votes would take as long as writes, and no election would end in time (rule R6).
 */
export class DiskFailover {
  readonly #setup: ReliefSetup;
  #isUnderWay = false;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  /** The end of the log a moment ago: who holds more now has a disk that works. */
  #mark = { index: 0, sinceMs: Number.NEGATIVE_INFINITY };

  constructor(setup: ReliefSetup) {
    this.#setup = setup;
  }

  /** Whether another node is about to lead: writes are better sent there than refused. */
  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  /** Called every now and then, and when the disk has no room any more. */
  review(): void {
    const { node, clock, electionTimeoutMs, loop } = this.#setup;
    const nowMs = clock.nowMs();
    if (this.#isUnderWay || !node.isLeader || nowMs < this.#notBeforeMs) return;
    const waitMs = loop.latencies.diskWaitMs(nowMs);
    const isSlow = waitMs >= slowTimeouts * electionTimeoutMs;
    if (loop.room.available && !isSlow) return;
    const successor = loop.room.available ? this.#faster(nowMs) : this.#roomier();
    if (successor === undefined) return;
    this.#notBeforeMs = nowMs + pauseTimeouts * electionTimeoutMs;
    const slow = `the disk has been at one write for ${Math.round(waitMs)} ms`;
    void this.#handOver(successor, loop.room.available ? slow : "the disk has no room");
  }

  #roomier(): NodeId | undefined {
    const { node, loop } = this.#setup;
    return successorOf(node.status(), ({ id }) => loop.room.peerHas(id));
  }

  /** One of a majority that has written, within an election timeout, what this node has not. */
  #faster(nowMs: number): NodeId | undefined {
    const { node, loop, electionTimeoutMs } = this.#setup;
    const status = node.status();
    if (nowMs - this.#mark.sinceMs > electionTimeoutMs) {
      this.#mark = { index: status.last.index, sinceMs: nowMs };
      return undefined;
    }
    const { members, outgoingVoters } = status.configuration;
    const voters = new Set(members.filter((m) => m.status === "active").map((m) => m.id));
    const isFast = ({ matchIndex }: PeerStatus): boolean => matchIndex > this.#mark.index;
    const fast = status.peers.filter((peer) => voters.has(peer.id) && isFast(peer));
    if (outgoingVoters !== undefined || 2 * fast.length <= voters.size) return undefined;
    return successorOf(status, (peer) => isFast(peer) && loop.room.peerHas(peer.id));
  }

  async #handOver(successor: NodeId, why: string): Promise<void> {
    const { transfer, logger } = this.#setup;
    this.#isUnderWay = true;
    logger.warn(`${why}: node ${successor} is asked to lead instead`);
    try {
      await transfer(successor);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      logger.warn(`node ${successor} does not lead instead: ${error.message}`);
    } finally {
      this.#isUnderWay = false;
    }
  }
}
