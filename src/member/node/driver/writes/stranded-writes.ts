import type { StateMachine } from "../../../../raft/ports/state-machine.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { ProposalQueue } from "./proposal-queue.ts";

interface Progress {
  readonly node: Pick<RaftNode, "term" | "isLeader" | "commitIndex">;
  readonly stateMachine: Pick<StateMachine<unknown>, "lastApplied">;
}

type Proposals = Pick<ProposalQueue<unknown>, "acceptedTerm" | "abandon">;

/** The first entries from a new leader normally arrive within a round trip. */
const waitMsMax = 2_000;
/** A block of this thread must not use up the wait. */
const tickMsMax = 500;

/**
 * Gives up the writes of a former leader that does not catch up soon, because it needs a snapshot or is
 * stopping. A session can then ask the new leader for their outcomes. Until it does, its later writes wait
 * (rule: current-or-client).
 */
export class StrandedWrites {
  readonly #progress: Progress;
  readonly #proposals: Proposals;
  #waitedMs = 0;
  #lastTickMs: number | undefined;

  constructor(progress: Progress, proposals: Proposals) {
    this.#progress = progress;
    this.#proposals = proposals;
  }

  tick(nowMs: number): void {
    if (!this.#isStranded) {
      this.#waitedMs = 0;
      this.#lastTickMs = undefined;
      return;
    }
    this.#waitedMs += Math.min(nowMs - (this.#lastTickMs ?? nowMs), tickMsMax);
    this.#lastTickMs = nowMs;
    if (this.#waitedMs >= waitMsMax) this.#proposals.abandon();
  }

  get #isStranded(): boolean {
    const { node, stateMachine } = this.#progress;
    // Without a later term, there may be no new leader that knows the outcome.
    if (node.isLeader || node.term <= (this.#proposals.acceptedTerm ?? node.term)) return false;
    // Entries that are committed here will soon show the outcomes.
    return stateMachine.lastApplied >= node.commitIndex;
  }
}
