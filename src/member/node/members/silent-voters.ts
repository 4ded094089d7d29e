import { isEngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { MembershipChange } from "../../../raft/entry.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { RaftStatus } from "../../../raft/status.ts";
import { type ExpectedMember, encodeSystemCommand } from "../driver/membership/system-command.ts";
import type { FailureDetector } from "./failure-detector.ts";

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
  /** Returns the voter that is being replaced, according to the applied state. */
  readonly recorded: () => ExpectedMember | undefined;
  /** Proposes a system command, and resolves once it is applied. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const checkEveryMs = 500;
/** With fewer voters, every voter is needed for a majority. */
const votersMin = 3;
/** How many checks to wait for a ready learner. A new leader has yet to learn their progress. */
const successorChecksMax = 4;

/**
 * Replaces long-silent voters with caught-up learners, one at a time. The silent member is re-added
 * as a learner, and is expected to return with a new data directory (rule: voter-replacement).
 *
 * The wire protocol cannot remove and promote in one change. The silent voter is removed first: it
 * contributes nothing to a majority, so fault tolerance between the two changes is the same as
 * before. Promoting first would temporarily require one more responsive voter.
 *
 * Before the removal, the leader logs that the voter is expected back. Any later leader finishes
 * the replacement from that record, whatever its own settings.
 */
export class SilentVoters {
  readonly #setup: SilentVotersSetup;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #isBusy = false;
  #refusal = "";
  #successorChecks = 0;

  constructor(setup: SilentVotersSetup) {
    this.#setup = setup;
  }

  tick(): void {
    const { replaceAfterMs, recorded, clock } = this.#setup;
    const expected = recorded();
    if (replaceAfterMs === 0 && expected === undefined) return;
    const nowMs = clock.nowMs();
    if (this.#isBusy || nowMs - this.#checkedMs < checkEveryMs) return;
    this.#checkedMs = nowMs;
    const status = this.#setup.status();
    if (!status.leaderReady) this.#successorChecks = 0;
    else if (!status.changeOutstanding) void this.#work(() => this.#advance(status, expected));
  }

  async #advance(status: RaftStatus, expected: ExpectedMember | undefined): Promise<void> {
    const { members } = status.configuration;
    if (expected !== undefined && !members.some(({ id }) => id === expected.nodeId)) {
      return await this.#finish(expected);
    }
    const silent = this.#longestSilent(status);
    const [successor] = this.#setup.readyLearners();
    if (silent !== undefined && successor !== undefined) await this.#replace(silent, successor);
    // The replacement is off. If an operator removes the node later, it must stay removed.
    else await this.#record(undefined);
  }

  #longestSilent({ configuration, peers }: RaftStatus): Member | undefined {
    const { self, replaceAfterMs, witnessed } = this.#setup;
    const voters = configuration.members.filter(isVoter);
    // With an even number of voters, wait for automatic promotion to make the number odd.
    if (replaceAfterMs === 0 || voters.length < votersMin || voters.length % 2 === 0) return;
    const silenceOf = ({ id }: Member): number =>
      id === self ? 0 : (peers.find((peer) => peer.id === id)?.silentMs ?? 0);
    return voters
      .filter((voter) => witnessed.of(silenceOf(voter)) >= replaceAfterMs)
      .sort((a, b) => silenceOf(b) - silenceOf(a))[0];
  }

  async #replace({ id: nodeId, address }: Member, successor: NodeId): Promise<void> {
    const { change, logger, replaceAfterMs } = this.#setup;
    const expected = { nodeId, address };
    await this.#record(expected);
    await change({ kind: "removeNode", nodeId });
    logger.warn(
      `node ${nodeId} was silent for ${replaceAfterMs} ms (replace_after_ms): node ${successor} votes in its place`,
    );
    await this.#finish(expected);
  }

  /** Promotes a learner in place of the removed voter, and then re-adds that voter as a learner. */
  async #finish({ nodeId, address }: ExpectedMember): Promise<void> {
    const { change, status, readyLearners, logger } = this.#setup;
    const { changeOutstanding, configuration } = status();
    // The leader may be promoting the learner automatically.
    if (changeOutstanding) return;
    if (configuration.members.filter(isVoter).length % 2 === 0) {
      const [successor] = readyLearners();
      if (successor !== undefined) {
        await change({ kind: "promoteLearner", nodeId: successor, status: "active" });
      } else if (this.#successorChecks++ < successorChecksMax) return;
    }
    try {
      await change({ kind: "addNode", nodeId, address, status: "promotable" });
    } catch (error) {
      if (!isEngineError(error, "INVALID_REQUEST")) throw error;
      // For example, another member has taken the address. Retrying would block other replacements.
      await this.#record(undefined);
      logger.warn(`cannot add the replaced node ${nodeId} again: ${error.message}`);
    }
    this.#successorChecks = 0;
  }

  async #record(member: ExpectedMember | undefined): Promise<void> {
    const { recorded, propose } = this.#setup;
    if (recorded()?.nodeId === member?.nodeId) return;
    await propose(encodeSystemCommand({ kind: "expectMember", member }));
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

function isVoter({ status }: Member): boolean {
  return status === "active";
}
