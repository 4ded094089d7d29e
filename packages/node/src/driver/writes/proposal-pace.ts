import type { RaftNode } from "@d-engine/core";
import type { Latencies } from "../metrics/latencies.js";

/** With fewer calls under way there are few callers, and each would feel the wait. */
const busyCalls = 8;
/** A commit that takes more than so many of the leader's own writes spends its time in the network. */
const nearSyncs = 2;

/**
 * Whether a small proposal is better sent when the entries before it are committed, with all that comes until
 * then. Each proposal costs every member a message, an answer and a durable write, as much as some dozens of puts
 * do, and followers cannot begin a write before their last has ended anyway.
 *
 * That holds among members that are close to each other. Over a distance, waiting would add a round trip. A lone
 * node has its log gather the proposals.
 */
export function isWorthGathering(
  node: Pick<RaftNode, "isLeader" | "lastIndex" | "commitIndex" | "configuration">,
  { recentCommitMs, recentSyncMs }: Pick<Latencies, "recentCommitMs" | "recentSyncMs">,
): boolean {
  if (node.lastIndex - node.commitIndex < busyCalls || !node.isLeader) return false;
  return node.configuration.members.length > 1 && recentCommitMs < nearSyncs * recentSyncMs;
}

/** Whether so many reads wait that a round saved is worth more than the wait for the end of a turn. */
export function isManyReaders(node: Pick<RaftNode, "configuration">, reads: number): boolean {
  return reads >= busyCalls && node.configuration.members.length > 1;
}
