import { isEngineError } from "../../../../base/errors.ts";
import type { NodeId } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { PeerStatus } from "../../../../raft/status.ts";
import { successorOf } from "../leadership/successor.ts";
import type { Latencies } from "../metrics/latencies.ts";
import type { DiskRoom } from "./disk-room.ts";

export interface DiskFailoverSetup {
  readonly node: RaftNode;
  readonly loop: { readonly room: DiskRoom; readonly latencies: Latencies };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
  /** Calls `Driver.transferLeadership`. */
  readonly transfer: (target: NodeId) => Promise<void>;
}

/** A disk counts as stalled when a write takes this many election timeouts. */
const slowTimeouts = 3;
/** Election timeouts between transfers, so leadership does not bounce between bad disks. */
const backoffTimeouts = 10;

/**
 * Transfers leadership when the local disk is full and another voter's is not, or when the local
 * disk hangs while a majority of disks keep working (rule: disk-full). If a majority of disks are
 * slow, the leader keeps its role, because votes would take as long as writes and every election
 * would time out (rule: minimal-sync-wait).
 */
export class DiskFailover {
  readonly #setup: DiskFailoverSetup;
  #inProgress = false;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  /**
   * A recent value of the last log index. A peer whose match index exceeds it has a working disk.
   */
  #mark = { index: 0, sinceMs: Number.NEGATIVE_INFINITY };

  constructor(setup: DiskFailoverSetup) {
    this.#setup = setup;
  }

  /** Whether a transfer is in progress, in which case writes are redirected, not rejected. */
  get inProgress(): boolean {
    return this.#inProgress;
  }

  /** Called periodically and when the disk fills up. */
  review(): void {
    const { node, clock, electionTimeoutMs, loop } = this.#setup;
    const nowMs = clock.nowMs();
    if (this.#inProgress || !node.isLeader || nowMs < this.#notBeforeMs) return;
    const waitMs = loop.latencies.diskWaitMs(nowMs);
    const isSlow = waitMs >= slowTimeouts * electionTimeoutMs;
    if (loop.room.available && !isSlow) return;
    const successor = loop.room.available
      ? this.#successorWithFasterDisk(nowMs)
      : this.#successorWithSpace();
    if (successor === undefined) return;
    this.#notBeforeMs = nowMs + backoffTimeouts * electionTimeoutMs;
    const slow = `disk write stalled for ${Math.round(waitMs)} ms`;
    void this.#handOver(successor, loop.room.available ? slow : "the disk is full");
  }

  #successorWithSpace(): NodeId | undefined {
    const { node, loop } = this.#setup;
    return successorOf(node.status(), ({ id }) => loop.room.peerHas(id));
  }

  /** Picks a successor if a majority has persisted recent entries that this node has not. */
  #successorWithFasterDisk(nowMs: number): NodeId | undefined {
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
    this.#inProgress = true;
    logger.warn(`${why}; transferring leadership to node ${successor}`);
    try {
      await transfer(successor);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      logger.warn(`leadership transfer to node ${successor} failed: ${error.message}`);
    } finally {
      this.#inProgress = false;
    }
  }
}
