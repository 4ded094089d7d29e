import type { NodeId } from "../../base/ids.ts";
import type { MembershipConfiguration } from "../membership/configuration.ts";
import { majorityValue, majorityVote, type VoteResult } from "./majority.ts";

/**
 * The voters that form quorums. `outgoing` is empty except in a joint configuration, where every
 * decision needs a majority of each half (paper §6).
 */
export interface VoterSets {
  readonly incoming: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
}

export function voterSetsOf(configuration: MembershipConfiguration): VoterSets {
  const incoming = configuration.members.filter((m) => m.status === "active").map((m) => m.id);
  return { incoming, outgoing: configuration.outgoingVoters ?? [] };
}

/** The voters of both halves, without duplicates. */
export function allVoters(sets: VoterSets): readonly NodeId[] {
  if (sets.outgoing.length === 0) return sets.incoming;
  return [...new Set([...sets.incoming, ...sets.outgoing])];
}

export function isVoter(sets: VoterSets, id: NodeId): boolean {
  return sets.incoming.includes(id) || sets.outgoing.includes(id);
}

/** Whether `id` is the only voter. */
export function isLoneVoter(sets: VoterSets, id: NodeId): boolean {
  const voters = allVoters(sets);
  return voters.length === 1 && voters[0] === id;
}

/**
 * The highest value that a majority of each half has reached. Returns `-Infinity` without voters,
 * so that an empty configuration decides nothing.
 */
export function quorumValue(sets: VoterSets, reached: (id: NodeId) => number): number {
  if (sets.incoming.length === 0 && sets.outgoing.length === 0) return Number.NEGATIVE_INFINITY;
  const incoming = majorityValue(sets.incoming, reached);
  if (sets.outgoing.length === 0) return incoming;
  return Math.min(incoming, majorityValue(sets.outgoing, reached));
}

/** The vote is won if both halves are won, and lost if either is lost or there are no voters. */
export function quorumVote(
  sets: VoterSets,
  voteOf: (id: NodeId) => boolean | undefined,
): VoteResult {
  if (sets.incoming.length === 0 && sets.outgoing.length === 0) return "lost";
  const incoming = majorityVote(sets.incoming, voteOf);
  const outgoing = majorityVote(sets.outgoing, voteOf);
  if (incoming === "lost" || outgoing === "lost") return "lost";
  return incoming === "won" && outgoing === "won" ? "won" : "pending";
}
