import type { NodeId, RequestId } from "../../base/ids.ts";
import type { ReadIndex, ReadIndexResponse } from "../message.ts";
import { quorumValue, quorumVote } from "../quorum/voter-sets.ts";
import type { ReadOrigin } from "../reads/read-queue.ts";
import { beginFollowingRound } from "../reads/read-rounds.ts";
import { beginRound, sendCommitTo } from "../replication.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";

/** Finds the index that a linearizable read must wait for (thesis §6.4). */
export function onRead(node: RaftState, requestId: RequestId): void {
  const { role, leaderId } = node;
  const waiting = role.kind === "leader" ? role.reads.size : node.forwardedReads.size;
  const max = node.options.pendingReadsMax;
  if (waiting >= max) {
    node.refuse(requestId, "RATE_LIMITED", `${max} reads are waiting already (pendingReadsMax)`);
    return;
  }
  if (role.kind === "leader") {
    admitRead(node, role, { kind: "local", requestId });
    return;
  }
  if (leaderId === undefined) {
    node.refuse(
      requestId,
      "CLUSTER_UNAVAILABLE",
      "no leader is known; try again after an election",
    );
    return;
  }
  const id = node.forwardedReads.add({ requestId, leaderId, sentMs: node.nowMs });
  node.post(leaderId, { kind: "readIndex", term: node.term, id });
}

/** Finds the read index for another member, which will serve the read itself. */
export function onReadIndex(node: RaftState, from: NodeId, request: ReadIndex): void {
  const { role } = node;
  const serves = role.kind === "leader" && request.term <= node.term;
  if (!serves || role.reads.size >= node.options.pendingReadsMax) {
    const { term } = node;
    node.post(from, { kind: "readIndexResponse", term, id: request.id, index: undefined });
    return;
  }
  const origin = { kind: "peer", from, id: request.id } as const;
  if (node.commitIndex >= role.noopIndex && isConfirmedBy(node, from, request))
    replyWithIndex(node, role, origin, node.commitIndex);
  else admitRead(node, role, origin);
}

/**
 * Whether the request itself confirms this leader, which saves a round. Both nodes were still in this
 * term after the read began. If they are a quorum, no later leader can have been elected before that.
 */
function isConfirmedBy(node: RaftState, from: NodeId, { term }: ReadIndex): boolean {
  if (term !== node.term) return false;
  return quorumVote(node.voters, (id) => id === node.id || id === from) === "won";
}

export function onReadIndexResponse(
  node: RaftState,
  from: NodeId,
  response: ReadIndexResponse,
): void {
  const read = node.forwardedReads.take(response.id, from);
  if (read === undefined) return; // timed out, or meant for an earlier run of this node
  if (response.index === undefined) {
    node.refuse(
      read.requestId,
      "LEADER_CHANGED",
      `node ${from} is not the leader or is overloaded`,
    );
    return;
  }
  node.outbox.reply({ kind: "readIndex", requestId: read.requestId, index: response.index });
}

function admitRead(node: RaftState, leader: LeaderRole, origin: ReadOrigin): void {
  if (node.commitIndex < leader.noopIndex) {
    leader.reads.park(origin); // the commit index is not known until the noop commits
    return;
  }
  enqueue(node, leader, [origin]);
  confirmReads(node, leader);
}

/**
 * Assigns reads to a round that starts after they arrive. Responses to a round in flight may
 * predate the reads, so reads that arrive during a round share the next one. A lone read asks all
 * peers, which is faster than asking only a majority (see `beginFollowingRound`).
 */
function enqueue(node: RaftState, leader: LeaderRole, origins: readonly ReadOrigin[]): void {
  const { rounds, reads } = leader;
  const roundInFlight = reads.newestRound !== 0;
  const round = rounds.current + 1;
  for (const origin of origins) reads.add({ origin, index: node.commitIndex, round });
  if (!roundInFlight) beginRound(node, leader);
}

/** Once the noop has committed, assigns an index to the reads that arrived before it. */
export function unparkReads(node: RaftState, leader: LeaderRole): void {
  if (node.commitIndex < leader.noopIndex) return;
  const parked = leader.reads.takeParked();
  if (parked.length > 0) enqueue(node, leader, parked);
}

/** Replies to reads whose round a quorum has acknowledged, then starts the next round if needed. */
export function confirmReads(node: RaftState, leader: LeaderRole): void {
  if (leader.reads.newestRound === 0) return;
  const confirmed = quorumValue(node.voters, (id) =>
    id === node.id ? Number.POSITIVE_INFINITY : (leader.progress.get(id)?.ackedRound ?? 0),
  );
  const round = Math.min(confirmed, leader.rounds.current);
  const served = leader.reads.takeConfirmed(round);
  for (const read of served) replyWithIndex(node, leader, read.origin, read.index);
  if (served.length > 0 && leader.reads.newestRound > leader.rounds.current) {
    beginFollowingRound(node, leader, round);
    confirmReads(node, leader);
  }
}

function replyWithIndex(
  node: RaftState,
  leader: LeaderRole,
  origin: ReadOrigin,
  index: number,
): void {
  const at = index as typeof node.commitIndex;
  if (origin.kind === "local") {
    node.outbox.reply({ kind: "readIndex", requestId: origin.requestId, index: at });
    return;
  }
  // The requester will wait for this index, so send the commit index before the next heartbeat.
  const progress = leader.progress.get(origin.from);
  if (progress !== undefined) sendCommitTo(node, leader, origin.from, progress);
  const { term } = node;
  node.post(origin.from, { kind: "readIndexResponse", term, id: origin.id, index: at });
}
