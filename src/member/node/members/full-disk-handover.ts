import { isEngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { RaftStatus } from "../../../raft/status.ts";
import { successorOf } from "../driver/leadership/successor.ts";

export interface FullDiskHandoverSetup {
  readonly driver: {
    readonly leads: boolean;
    status(): RaftStatus;
    transferLeadership(target: NodeId): Promise<void>;
  };
  readonly clock: Pick<Clock, "nowMs" | "setTimer">;
  readonly logger: Logger;
}

const firstBackoffMs = 60_000;
/** How long a leader without a successor waits before it looks for one again. */
const searchEveryMs = 250;

/**
 * Makes a leader whose disk is down to its reserve hand over instead of refusing writes (rule:
 * disk-reserve). It does not know the others' free space, so it picks the voter with the next id.
 * Leadership thus stops at the first voter with space, or else returns after one round. The wait
 * between rounds doubles.
 */
export class FullDiskHandover {
  readonly #setup: FullDiskHandoverSetup;
  #inProgress = false;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #backoffMs = firstBackoffMs;

  constructor(setup: FullDiskHandoverSetup) {
    this.#setup = setup;
  }

  /** Call this when a write finds the disk full. Returns false if another node will decide. */
  mustRefuse(): boolean {
    const { driver, clock } = this.#setup;
    if (!driver.leads || this.#inProgress) return false;
    const nowMs = clock.nowMs();
    if (nowMs < this.#notBeforeMs) return true;
    const status = driver.status();
    const successor = nextVoter(status);
    this.#notBeforeMs = nowMs + (successor === undefined ? searchEveryMs : this.#backoffMs);
    if (successor === undefined) return true;
    this.#backoffMs *= 2;
    this.#inProgress = true;
    // The caller is in the middle of admitting a write.
    clock.setTimer(0, () => void this.#handOver(successor));
    return false;
  }

  /** Call this while the disk has space. */
  reset(): void {
    this.#notBeforeMs = Number.NEGATIVE_INFINITY;
    this.#backoffMs = firstBackoffMs;
  }

  async #handOver(successor: NodeId): Promise<void> {
    const { driver, logger } = this.#setup;
    logger.warn(`the disk is full; transferring leadership to node ${successor}`);
    try {
      await driver.transferLeadership(successor);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      logger.warn(`leadership transfer to node ${successor} failed: ${error.message}`);
    } finally {
      this.#inProgress = false;
    }
  }
}

/** Returns the first voter after this node, in the circular order of ids, that could take over. */
function nextVoter(status: RaftStatus): NodeId | undefined {
  const ids = status.peers.map(({ id }) => id).sort((a, b) => a - b);
  const circle = [...ids.filter((id) => id > status.id), ...ids.filter((id) => id < status.id)];
  return circle.find((id) => successorOf(status, (peer) => peer.id === id) !== undefined);
}
