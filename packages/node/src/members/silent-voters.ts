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
  /** Milliseconds of silence after which a voter is replaced. 0 disables replacement. */
  readonly replaceAfterMs: number;
  readonly witnessed: Pick<FailureDetector, "of">;
  readonly status: () => RaftStatus;
  /** Returns the learners ready for promotion, best first. Empty if this node is not the leader. */
  readonly readyLearners: () => readonly NodeId[];
  /** Rejects with no effect if the change would leave no responsive majority. */
  readonly change: (change: MembershipChange) => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const checkEveryMs = 500;
/** With fewer voters, every voter is needed for a majority. */
const votersMin = 3;

/**
 * Replaces long-silent voters with caught-up learners, one at a time. The silent member is re-added
 * as a learner, and is expected to return with a new data directory.
 *
 * The wire protocol cannot remove and promote in one change. The silent voter is removed first: it
 * contributes nothing to a majority, so fault tolerance between the two changes is the same as
 * before. Promoting first would temporarily require one more responsive voter.
 */
export class SilentVoters {
  readonly #setup: SilentVotersSetup;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #isBusy = false;
  #refusal = "";
  /** The replaced voter, which has yet to be re-added as a learner. */
  #expectedBack: Member | undefined;

  constructor(setup: SilentVotersSetup) {
    this.#setup = setup;
  }

  tick(): void {
    const { replaceAfterMs, clock } = this.#setup;
    const nowMs = clock.nowMs();
    if (replaceAfterMs === 0 || this.#isBusy || nowMs - this.#checkedMs < checkEveryMs) return;
    this.#checkedMs = nowMs;
    const status = this.#setup.status();
    const voters = status.configuration.members.filter((member) => member.status === "active");
    if (!status.leaderReady) this.#expectedBack = undefined;
    // With an even number of voters, wait for automatic promotion to make the number odd.
    if (!status.leaderReady || status.changeOutstanding || voters.length % 2 === 0) return;
    const silent = this.#longestSilent(voters, status);
    const [successor] = this.#setup.readyLearners();
    if (this.#expectedBack !== undefined) void this.#work(() => this.#readdAsLearner());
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
    // The leader may have promoted the learner automatically in the meantime.
    if (status().changeOutstanding || !this.#setup.readyLearners().includes(successor)) return;
    await change({ kind: "promoteLearner", nodeId: successor, status: "active" });
  }

  async #readdAsLearner(): Promise<void> {
    const { id: nodeId, address } = this.#expectedBack!;
    this.#expectedBack = undefined;
    await this.#setup.change({ kind: "addNode", nodeId, address, status: "promotable" });
  }

  /** Runs one step. A rejected change has no effect, so the next check simply retries. */
  async #work(step: () => Promise<void>): Promise<void> {
    const { logger } = this.#setup;
    this.#isBusy = true;
    try {
      await step();
      this.#refusal = "";
    } catch (error) {
      if (!isEngineError(error)) throw error;
      if (error.message === this.#refusal) return;
      this.#refusal = error.message;
      logger.info(`cannot replace an unresponsive member yet: ${error.message}`);
    } finally {
      this.#isBusy = false;
    }
  }
}
