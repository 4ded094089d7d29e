import type { LogId, LogIndex, NodeId } from "../base/ids.ts";
import { invariant } from "../base/invariant.ts";
import { type Entry, entryBytes } from "./entry.ts";
import type { Progress } from "./progress/progress.ts";
import { quorumValue } from "./quorum/voter-sets.ts";
import type { LeaderRole } from "./role.ts";
import type { RaftState } from "./state.ts";

/**
 * Maximum bytes per log read. Each read is decoded and sent in its own event-loop iteration, and
 * concurrent writes wait for several of those.
 */
const readBackBytesMax = 256 * 1024;

/**
 * Maximum bytes sent to one peer per step, about the size of the largest proposal. Each response
 * allows this much more to be sent, so the window fills in a few round trips instead of being
 * encoded all at once.
 */
const stepBytesMax = 4 * 1024 * 1024;

/** How many heartbeats an idle leader sends per election timeout. */
const roundsPerTimeout = 4;
/** The fewest heartbeats per election timeout that a member's own settings allow. */
const roundsPerTimeoutMin = 3;

/** Starts a new round by sending every peer a heartbeat, whose responses confirm leadership. */
export function beginRound(node: RaftState, leader: LeaderRole): void {
  leader.nextHeartbeatMs = node.nowMs + roundIntervalMs(node, leader);
  leader.askedAllMs = node.nowMs;
  leader.rounds.begin(node.nowMs);
  for (const [peer, progress] of leader.progress) sendHeartbeat(node, leader, peer, progress);
}

/**
 * Returns the delay until the next round. If all peers are up to date, know the commit index and
 * acknowledged the last round, heartbeats carry no news and only wake members up, so they are sent
 * less often. A peer that responds late, or promises no timeout (as older versions do), restores
 * the normal interval. That interval shrinks for a peer whose election timeout is too short for it.
 */
function roundIntervalMs({ log, options }: RaftState, { progress, rounds }: LeaderRole): number {
  let shortestMs = Number.POSITIVE_INFINITY;
  let areAllIdle = true;
  for (const { ackedRound, matchIndex, sentCommit, promisedTimeoutMs } of progress.values()) {
    const isIdle = ackedRound === rounds.current && sentCommit === log.lastIndex;
    if (!isIdle || matchIndex !== log.lastIndex || promisedTimeoutMs === 0) areAllIdle = false;
    if (promisedTimeoutMs > 0 && promisedTimeoutMs < shortestMs) shortestMs = promisedTimeoutMs;
  }
  const normalMs = Math.min(options.heartbeatIntervalMs, shortestMs / roundsPerTimeoutMin);
  return areAllIdle ? Math.max(normalMs, shortestMs / roundsPerTimeout) : normalMs;
}

/**
 * Sends an empty append, whose response does not wait for the disk (rule: minimal-sync-wait). It
 * names the entry before `nextIndex`, so the response reveals a lost request or failed probe.
 */
export function sendHeartbeat(
  node: RaftState,
  leader: LeaderRole,
  peer: NodeId,
  progress: Progress,
): void {
  const optimistic = (progress.nextIndex - 1) as LogIndex;
  const prev =
    (progress.state === "snapshot" ? undefined : position(node, optimistic)) ??
    position(node, progress.matchIndex) ??
    node.log.base;
  sendAppend(node, leader, peer, progress, prev, []);
}

/**
 * Finds the end of a peer's log by sending an empty request at the end of ours. A rejection returns
 * the index, so only the entries that the peer lacks are sent.
 */
export function probeLogEnd(
  node: RaftState,
  leader: LeaderRole,
  peer: NodeId,
  progress: Progress,
): void {
  progress.becomeProbe(node.log.nextIndex);
  sendHeartbeat(node, leader, peer, progress);
  progress.probeSent = true;
}

function position(node: RaftState, index: LogIndex): LogId | undefined {
  const term = node.log.termAt(index);
  return typeof term === "number" ? { term, index } : undefined;
}

export function replicateToAll(node: RaftState, leader: LeaderRole): void {
  for (const [peer, progress] of leader.progress) replicateTo(node, leader, peer, progress);
}

/** Sends the entries that the peer lacks, within its window and the per-step limit (paper §5.3). */
export function replicateTo(
  node: RaftState,
  leader: LeaderRole,
  peer: NodeId,
  progress: Progress,
): void {
  let sentBytes = 0;
  while (progress.nextIndex <= node.log.lastIndex && progress.mayReplicate) {
    if (sentBytes >= stepBytesMax) return;
    const prev = position(node, (progress.nextIndex - 1) as LogIndex);
    if (prev === undefined) {
      // The previous entry is compacted and requests never skip entries, so send a snapshot.
      sendSnapshot(node, peer, progress);
      return;
    }
    const { appendEntriesMax, appendBytesMax } = node.options;
    const end = Math.min(node.log.lastIndex + 1, progress.nextIndex + appendEntriesMax);
    const to = end as LogIndex;
    const entries = node.log.slice(progress.nextIndex, to, appendBytesMax);
    if (entries === undefined) {
      progress.readingLog = true;
      const cachedFrom = Math.min(to, node.log.cachedFrom) as LogIndex;
      node.outbox.readLog({
        peer,
        from: progress.nextIndex,
        to: cachedFrom,
        bytesMax: Math.min(appendBytesMax, readBackBytesMax),
      });
      return;
    }
    sentBytes += sendEntries(node, leader, peer, progress, prev, entries);
  }
}

function sendSnapshot(node: RaftState, peer: NodeId, progress: Progress): void {
  progress.becomeSnapshot();
  node.outbox.snapshot({ kind: "send", peer });
}

/** Retries a failed snapshot transfer now that the peer has responded again. */
export function resendSnapshot(node: RaftState, peer: NodeId, progress: Progress): void {
  const { state, resendSnapshotMs } = progress;
  if (state !== "snapshot" || resendSnapshotMs === undefined) return;
  if (node.nowMs >= resendSnapshotMs) sendSnapshot(node, peer, progress);
}

/** Sends entries that follow `prev`, advances the window, and returns their size in bytes. */
export function sendEntries(
  node: RaftState,
  leader: LeaderRole,
  peer: NodeId,
  progress: Progress,
  prev: LogId,
  entries: readonly Entry[],
): number {
  const last = entries[entries.length - 1];
  invariant(last !== undefined, "sendEntries needs at least one entry");
  // Bring the next heartbeat forward, since its response reveals whether these entries were lost.
  const soonMs = node.nowMs + node.options.heartbeatIntervalMs;
  if (soonMs < leader.nextHeartbeatMs) leader.nextHeartbeatMs = soonMs;
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  if (progress.state === "replicate") {
    progress.inflight.add(last.index, bytes);
    progress.nextIndex = (last.index + 1) as LogIndex;
  } else {
    progress.probeSent = true;
  }
  sendAppend(node, leader, peer, progress, prev, entries);
  return bytes;
}

function sendAppend(
  node: RaftState,
  leader: LeaderRole,
  peer: NodeId,
  progress: Progress,
  prev: LogId,
  entries: readonly Entry[],
): void {
  // The peer commits only up to the last entry that this request confirms.
  const carried = Math.min(node.commitIndex, prev.index + entries.length) as LogIndex;
  if (carried > progress.sentCommit) progress.sentCommit = carried;
  node.post(peer, {
    kind: "appendEntries",
    term: node.term,
    leaderId: node.id,
    prev,
    entries,
    leaderCommit: node.commitIndex,
    round: leader.rounds.current,
  });
}

/**
 * Sends the commit index to peers that have the entries but do not know that they are committed.
 */
export function broadcastCommit(node: RaftState, leader: LeaderRole): void {
  for (const [peer, progress] of leader.progress) sendCommitTo(node, leader, peer, progress);
}

/** Sends the commit index to a peer that lacks it, for example before a read-index response. */
export function sendCommitTo(
  node: RaftState,
  leader: LeaderRole,
  peer: NodeId,
  progress: Progress,
): void {
  const known = Math.min(node.commitIndex, progress.matchIndex);
  if (progress.sentCommit >= known) return;
  sendHeartbeat(node, leader, peer, progress);
}

/**
 * Commits entries that are durable on a quorum, counting the local log. Entries from earlier terms
 * commit only together with one from the current term (paper §5.4.2, Figure 8).
 */
export function commitByCount(node: RaftState, leader: LeaderRole): boolean {
  const index = quorumValue(node.voters, (id) => matchOf(node, leader, id)) as LogIndex;
  if (index <= node.commitIndex) return false;
  if (node.log.termAt(index) !== node.term) return false;
  for (const entry of node.advanceCommit(index)) leader.uncommittedBytes -= entryBytes(entry);
  return true;
}

function matchOf(node: RaftState, leader: LeaderRole, id: NodeId): number {
  if (id === node.id) return node.durability.index;
  return leader.progress.get(id)?.matchIndex ?? 0;
}
