import {
  type Clock,
  isEngineError,
  type Logger,
  type Member,
  type MembershipChange,
  type NodeId,
  type RaftStatus,
} from "@d-engine/core";
import type { FailureDetector } from "./failure-detector.js";

export interface SilentVotersSetup {
  readonly self: NodeId;
  /** Milliseconds of silence after which a voter gives way; 0: never. */
  readonly replaceAfterMs: number;
  readonly witnessed: Pick<FailureDetector, "of">;
  readonly status: () => RaftStatus;
  /** Learners that could vote at once, the best choice first; none on a node that does not lead. */
  readonly readyLearners: () => readonly NodeId[];
  /** Rejects without effect if a majority would not answer afterwards. */
  readonly change: (change: MembershipChange) => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const lookEveryMs = 500;
/** With fewer, a majority needs all of them. */
const votersMin = 3;

/**
 * Gives the vote of a member that has been silent for long to a learner that has caught up and waits, one at a
 * time. The silent member becomes a learner that is expected back with a new data directory.
 *
 * The contract has no change that does both (rule R4). The silent voter is removed first: it adds nothing to a
 * majority, so the cluster can bear as many failures between the two changes as before them. The other order would
 * need one more voter to answer in between.
 */
export class SilentVoters {
  readonly #setup: SilentVotersSetup;
  #lookedMs = Number.NEGATIVE_INFINITY;
  #isAtWork = false;
  #refusal = "";
  /** Removed in favor of another, and to be a learner again. */
  #expectedBack: Member | undefined;

  constructor(setup: SilentVotersSetup) {
    this.#setup = setup;
  }

  /** Time has passed. */
  tick(): void {
    const { replaceAfterMs, clock } = this.#setup;
    const nowMs = clock.nowMs();
    if (replaceAfterMs === 0 || this.#isAtWork || nowMs - this.#lookedMs < lookEveryMs) return;
    this.#lookedMs = nowMs;
    const status = this.#setup.status();
    const voters = status.configuration.members.filter((member) => member.status === "active");
    if (!status.leaderReady) this.#expectedBack = undefined;
    // Of an even number of voters the leader makes an odd one by itself, which comes first.
    if (!status.leaderReady || status.changeOutstanding || voters.length % 2 === 0) return;
    const silent = this.#longestSilent(voters, status);
    const [successor] = this.#setup.readyLearners();
    if (this.#expectedBack !== undefined) void this.#work(() => this.#takeBack());
    else if (silent !== undefined && successor !== undefined && voters.length >= votersMin) {
      void this.#work(() => this.#replace(silent, successor));
    }
  }

  #longestSilent(voters: readonly Member[], { peers }: RaftStatus): Member | undefined {
    const { self, replaceAfterMs, witnessed } = this.#setup;
    const silenceOf = ({ id }: Member): number =>
      id === self ? 0 : (peers.find((peer) => peer.id === id)?.silentMs ?? 0);
    return voters
      .filter((voter) => witnessed.of(silenceOf(voter)) >= replaceAfterMs)
      .sort((a, b) => silenceOf(b) - silenceOf(a))[0];
  }

  async #replace(silent: Member, successor: NodeId): Promise<void> {
    const { change, status, logger, replaceAfterMs } = this.#setup;
    const { id } = silent;
    await change({ kind: "removeNode", nodeId: id });
    this.#expectedBack = silent;
    logger.warn(
      `node ${id} was silent for ${replaceAfterMs} ms (replace_after_ms): node ${successor} votes in its place`,
    );
    // Unless the leader has promoted it by itself in the meantime.
    if (status().changeOutstanding || !this.#setup.readyLearners().includes(successor)) return;
    await change({ kind: "promoteLearner", nodeId: successor, status: "active" });
  }

  async #takeBack(): Promise<void> {
    const { id: nodeId, address } = this.#expectedBack!;
    this.#expectedBack = undefined;
    await this.#setup.change({ kind: "addNode", nodeId, address, status: "promotable" });
  }

  /** A refusal has had no effect, and the next look finds what is still to be done. */
  async #work(step: () => Promise<void>): Promise<void> {
    const { logger } = this.#setup;
    this.#isAtWork = true;
    try {
      await step();
      this.#refusal = "";
    } catch (error) {
      if (!isEngineError(error)) throw error;
      if (error.message === this.#refusal) return;
      this.#refusal = error.message;
      logger.info(`a silent member is not replaced yet: ${error.message}`);
    } finally {
      this.#isAtWork = false;
    }
  }
}
