import type { Member, MembershipConfiguration } from "../../raft/membership/configuration.ts";
import { quorumVote, voterSetsOf } from "../../raft/quorum/voter-sets.ts";
import type { RaftStatus } from "../../raft/status.ts";

/** Tracks the newest committed membership, and the uncommitted ones that may follow it. */
export class Roster {
  #committed: MembershipConfiguration;
  /** Configurations that are active on some node but not committed. Some may be overwritten. */
  readonly #pending = new Map<string, MembershipConfiguration>();

  constructor(bootstrap: MembershipConfiguration) {
    this.#committed = bootstrap;
  }

  get committed(): MembershipConfiguration {
    return this.#committed;
  }

  observe({ committedConfiguration, configuration }: RaftStatus): void {
    if (committedConfiguration.logId.index > this.#committed.logId.index) {
      this.#committed = committedConfiguration;
      for (const [name, { logId }] of this.#pending) {
        if (logId.index <= this.#committed.logId.index) this.#pending.delete(name);
      }
    }
    const { term, index } = configuration.logId;
    if (index > this.#committed.logId.index) this.#pending.set(`${term}/${index}`, configuration);
  }

  /** Whether these nodes are a quorum in every possible configuration, even after promotions. */
  isQuorum(has: (id: number) => boolean): boolean {
    return this.isQuorumWithout([], has);
  }

  /** Like `isQuorum`, after removing the nodes in `removed`. */
  isQuorumWithout(removed: readonly number[], has: (id: number) => boolean): boolean {
    return this.#possible.every((configuration) => {
      const members = configuration.members.filter(({ id }) => !removed.includes(id));
      const promoted = members.map((member): Member => {
        const mayBe = member.status === "promotable" && !has(member.id);
        return mayBe ? { ...member, status: "active" } : member;
      });
      const grown = { ...configuration, members: promoted };
      return isQuorumOf({ ...configuration, members }, has) && isQuorumOf(grown, has);
    });
  }

  get #possible(): readonly MembershipConfiguration[] {
    return [this.#committed, ...this.#pending.values()];
  }

  /** Whether the node is a member, including an outgoing voter. */
  has(id: number): boolean {
    const { members, outgoingVoters } = this.#committed;
    return (
      members.some((member) => member.id === id) || outgoingVoters?.includes(id as never) === true
    );
  }
}

/** Whether the nodes form a majority, in both halves of a joint configuration. */
export function isQuorumOf(
  configuration: MembershipConfiguration,
  has: (id: number) => boolean,
): boolean {
  return quorumVote(voterSetsOf(configuration), has) === "won";
}
