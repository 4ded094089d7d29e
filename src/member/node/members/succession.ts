import { EngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { LocalNodeStatus } from "../kv-node/local-node.ts";
import type { FailureDetector } from "./failure-detector.ts";

export interface SuccessionSetup {
  readonly self: NodeId;
  /**
   * Milliseconds of silence after which a lost directory may be replaced. 0 disables replacement.
   */
  readonly afterMs: number;
  /** A running member responds within this time. */
  readonly electionTimeoutMs: number;
  readonly witnessed: Pick<FailureDetector, "of">;
}

type Seen = Pick<LocalNodeStatus, "configuration" | "commitIndex" | "peers">;

/** Decides when an empty directory may replace a lost one (rule: member-replacement). */
export class Succession {
  readonly #setup: SuccessionSetup;

  constructor(setup: SuccessionSetup) {
    this.#setup = setup;
  }

  /** Returns why this member cannot be replaced now, or `undefined` if it can. */
  objectionTo(id: NodeId, { configuration, commitIndex, peers }: Seen): EngineError | undefined {
    const { self, afterMs, electionTimeoutMs, witnessed } = this.#setup;
    if (afterMs === 0) {
      const message =
        `automatic replacement is off (replace_after_ms is 0 on the leader, node ${self}): run ` +
        `"d-engine member replace ${id}", then start the node again`;
      return new EngineError("INVALID_REQUEST", message);
    }
    const silenceOf = (other: NodeId): number => {
      if (other === self) return 0;
      return peers.find((peer) => peer.id === other)?.silentMs ?? Number.POSITIVE_INFINITY;
    };
    if (witnessed.of(silenceOf(id)) < afterMs) {
      const message =
        `the former directory of node ${id} may still be in use: it can be replaced once the ` +
        `leader, node ${self}, has not heard from it for ${afterMs} ms (replace_after_ms)`;
      return new EngineError("CLUSTER_UNAVAILABLE", message);
    }
    const { members, outgoingVoters, logId } = configuration;
    if (outgoingVoters !== undefined || logId.index > commitIndex) {
      return new EngineError("CHANGE_IN_PROGRESS", "another membership change is in progress");
    }
    const voters = members.filter((member) => member.status === "active" && member.id !== id);
    const silent = voters.filter((voter) => silenceOf(voter.id) > electionTimeoutMs);
    if (2 * silent.length < voters.length) return undefined;
    const message =
      `replacing node ${id} would leave too few responsive voters for a quorum; ` +
      `start these nodes first: ${silent.map((voter) => voter.id).join(", ")}`;
    return new EngineError("QUORUM_AT_RISK", message);
  }
}
