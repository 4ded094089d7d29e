import type { NodeId } from "../../base/ids.ts";

/** The outcome of a vote so far. */
export type VoteResult = "won" | "lost" | "pending";

/** The number of members that form a majority of `count`. */
export function majorityOf(count: number): number {
  return (count >>> 1) + 1;
}

/**
 * The highest value that a majority of `voters` has reached. An empty set returns `Infinity`, which
 * makes it neutral as one half of a joint configuration.
 */
export function majorityValue(voters: readonly NodeId[], reached: (id: NodeId) => number): number {
  if (voters.length === 0) return Number.POSITIVE_INFINITY;
  if (voters.length === 1) return reached(voters[0]!);
  // Insertion sort, highest first. For so few values, `sort` is several times slower.
  const values: number[] = [];
  for (const voter of voters) {
    const value = reached(voter);
    let at = values.length;
    for (; at > 0 && values[at - 1]! < value; at--) values[at] = values[at - 1]!;
    values[at] = value;
  }
  return values[majorityOf(voters.length) - 1]!;
}

/** Tallies the votes of `voters`, ignoring all other nodes. */
export function majorityVote(
  voters: readonly NodeId[],
  voteOf: (id: NodeId) => boolean | undefined,
): VoteResult {
  if (voters.length === 0) return "won";
  let granted = 0;
  let missing = 0;
  for (const voter of voters) {
    const vote = voteOf(voter);
    if (vote === true) granted++;
    else if (vote === undefined) missing++;
  }
  const needed = majorityOf(voters.length);
  if (granted >= needed) return "won";
  return granted + missing >= needed ? "pending" : "lost";
}
