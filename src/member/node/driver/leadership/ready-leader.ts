import type { ChangeSource } from "../../../../client/api/changes.ts";
import type { LeaderInfo } from "../../../../client/api/client-types.ts";
import type { NodeCondition } from "../condition/node-condition.ts";
import type { Membership } from "../membership/membership.ts";
import type { LeaderTracker } from "./leader-tracker.ts";

export interface ReadyLeaderParts {
  readonly leader: LeaderTracker;
  readonly membership: Membership;
  readonly condition: NodeCondition;
}

/**
 * Reports the leader only when this node considers it safe to restart other nodes. The value is
 * `undefined` while this node is a learner that the cluster needs as a voter.
 */
export class ReadyLeader implements ChangeSource<LeaderInfo | undefined> {
  readonly #parts: ReadyLeaderParts;

  constructor(parts: ReadyLeaderParts) {
    this.#parts = parts;
  }

  get current(): LeaderInfo | undefined {
    return this.awaitsVote ? undefined : this.#parts.leader.current;
  }

  get ended(): boolean {
    return this.#parts.leader.ended;
  }

  /** Whether a leader exists and this node is waiting only for its promotion to voter. */
  get awaitsVote(): boolean {
    const { leader, condition } = this.#parts;
    return leader.current !== undefined && condition.awaitsVote;
  }

  subscribe(listener: () => void): () => void {
    const { leader, membership } = this.#parts;
    const unsubscribe = [leader.subscribe(listener), membership.feed.subscribe(listener)];
    return () => {
      for (const end of unsubscribe) end();
    };
  }
}
