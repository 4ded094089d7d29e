import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { Latencies } from "../metrics/latencies.ts";

/** With fewer calls in flight than this, each caller would notice a batching delay. */
const busyCalls = 8;
/** A commit that takes longer than this many local disk writes is dominated by the network. */
const nearSyncs = 2;

/**
 * Whether a small proposal should wait for the preceding entries to commit, batching the writes
 * that arrive meanwhile. Each proposal costs every member a message, a response and a durable
 * write, which is as expensive as a few dozen puts. Followers also cannot start a disk write until
 * their previous one has finished.
 *
 * Batching applies only when network latency is low, since waiting would otherwise add a round
 * trip. A single node relies on the log's group commit instead.
 */
export function isWorthBatching(
  node: Pick<RaftNode, "isLeader" | "lastIndex" | "commitIndex" | "configuration">,
  { recentCommitMs, recentSyncMs }: Pick<Latencies, "recentCommitMs" | "recentSyncMs">,
): boolean {
  if (node.lastIndex - node.commitIndex < busyCalls || !node.isLeader) return false;
  return node.configuration.members.length > 1 && recentCommitMs < nearSyncs * recentSyncMs;
}

/** Whether enough reads are pending to justify batching all reads of an event-loop iteration. */
export function isManyReaders(node: Pick<RaftNode, "configuration">, reads: number): boolean {
  return reads >= busyCalls && node.configuration.members.length > 1;
}
