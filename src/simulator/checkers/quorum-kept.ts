import { quorumVote, voterSetsOf } from "../../raft/quorum/voter-sets.ts";
import type { Checker } from "./witness.ts";

/**
 * Quorum kept: a leader changes the voters only if a majority of the new ones has responded
 * recently. Leaving a joint configuration is exempt.
 */
export function quorumKept(electionTimeoutMs: number): Checker {
  return {
    rule: "I14",
    stepped(_mirror, status, before, tookMs) {
      if (status.role !== "leader" || before?.role !== "leader") return undefined;
      const { configuration: after } = status;
      const { configuration: old } = before;
      const isLeft = old.outgoingVoters !== undefined;
      if (after.logId.index <= old.logId.index || isLeft) return undefined;
      const votersOf = ({ members }: typeof old): string =>
        members.flatMap(({ id, status: is }) => (is === "active" ? [id] : [])).join();
      if (votersOf(old) === votersOf(after)) return undefined;
      const isHeard = (id: number): boolean => {
        const silentMs = status.peers.find((peer) => peer.id === id)?.silentMs;
        // The status is from the end of the event, and the node may have stalled after it decided.
        return id === status.id || (silentMs ?? Infinity) - tookMs <= electionTimeoutMs;
      };
      if (quorumVote(voterSetsOf(after), isHeard) === "won") return undefined;
      return `changes the voters to ${votersOf(after)} at ${after.logId.index}, but no majority of them is responding`;
    },
  };
}
