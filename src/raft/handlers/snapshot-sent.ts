import type { LogId, LogIndex, NodeId } from "../../base/ids.ts";
import { replicateTo } from "../replication.ts";
import type { RaftState } from "../state.ts";

/**
 * Handles the end of a snapshot transfer. On success, probes the peer after the snapshot; if our
 * base has since moved past it, the response triggers another snapshot. On failure, waits an
 * election timeout before a response may trigger a retry, so that an immediate failure does not
 * cause a tight loop.
 */
export function onSnapshotSent(
  node: RaftState,
  peer: NodeId,
  lastIncluded: LogId | undefined,
): void {
  const leader = node.role;
  if (leader.kind !== "leader") return;
  const progress = leader.progress.get(peer);
  if (progress?.state !== "snapshot") return;
  if (lastIncluded === undefined) {
    progress.resendSnapshotMs = node.nowMs + node.options.electionTimeoutMs;
    return;
  }
  const coveredIndex = Math.max(lastIncluded.index, node.log.base.index);
  progress.becomeProbe((Math.min(coveredIndex, node.log.lastIndex) + 1) as LogIndex);
  replicateTo(node, leader, peer, progress);
}
