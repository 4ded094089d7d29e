import type { LogId, LogIndex, NodeId } from "../../base/ids.ts";
import type { Entry } from "../entry.ts";
import { replicateTo, sendEntries } from "../replication.ts";
import type { RaftState } from "../state.ts";

/**
 * Sends entries that were read from disk to a lagging peer. If the read failed, the peer's next
 * heartbeat response triggers a retry.
 */
export function onLogRead(
  node: RaftState,
  peer: NodeId,
  from: LogIndex,
  entries: readonly Entry[] | undefined,
): void {
  const leader = node.role;
  if (leader.kind !== "leader") return;
  const progress = leader.progress.get(peer);
  if (progress === undefined || !progress.readingLog) return;
  progress.readingLog = false;
  if (entries === undefined || entries.length === 0) return;
  const moved = from !== progress.nextIndex || !progress.mayReplicate;
  const prev = previousOf(node, from);
  if (!moved && prev !== undefined && isStillOurs(node, from, entries)) {
    sendEntries(node, leader, peer, progress, prev, entries);
  }
  replicateTo(node, leader, peer, progress);
}

function previousOf(node: RaftState, from: LogIndex): LogId | undefined {
  const index = (from - 1) as LogIndex;
  const term = node.log.termAt(index);
  return typeof term === "number" ? { term, index } : undefined;
}

/** Checks that the entries are still in the log, which may have been truncated since the read. */
function isStillOurs(node: RaftState, from: LogIndex, entries: readonly Entry[]): boolean {
  return entries.every((entry, at) => {
    return entry.index === from + at && node.log.termAt(entry.index) === entry.term;
  });
}
