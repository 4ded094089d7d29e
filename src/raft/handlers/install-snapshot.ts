import type { LogId, NodeId, RequestId } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { MembershipConfiguration } from "../membership/configuration.ts";
import { followConfiguration } from "../membership/follow-configuration.ts";
import type { InstallSnapshot, InstallSnapshotResponse } from "../message.ts";
import type { RaftState } from "../state.ts";
import { adoptTerm } from "../transitions.ts";
import { followSender, isRival } from "./follow-sender.ts";

/**
 * Handles snapshot chunks from the leader (paper §7), which count as leader contact. The driver
 * assembles them; the core only decides whether they are still needed. A snapshot with nothing new
 * is reported as installed, and the log is left untouched.
 */
export function onInstallSnapshot(node: RaftState, from: NodeId, request: InstallSnapshot): void {
  const { lastIncluded } = request.label;
  if (request.term < node.term) {
    node.post(from, response(node, lastIncluded, { nextChunk: 0 }));
    return;
  }
  if (request.leaderId !== from || isRival(node, from, request.term) || !isWellFormed(request)) {
    node.droppedMessages++;
    return;
  }
  followSender(node, from, request.term);
  if (lastIncluded.index <= node.commitIndex) reportInstalled(node, from, lastIncluded);
  else node.outbox.snapshot({ kind: "chunks", from, message: request });
}

/** The last entry must be possible in the leader's term, and the chunks contiguous and in range. */
function isWellFormed({ term, label, totalChunks, chunkBytes, chunks }: InstallSnapshot): boolean {
  const { lastIncluded } = label;
  if (lastIncluded.index < 1 || lastIncluded.term < 1 || lastIncluded.term > term) return false;
  if (totalChunks < 1 || chunkBytes < 1) return false;
  const first = chunks[0]?.sequence ?? 0;
  return (
    first >= 0 &&
    chunks.every(({ sequence }, at) => sequence === first + at) &&
    first + chunks.length <= totalChunks
  );
}

/** Asks the leader for the next chunk. */
export function onSnapshotProgress(
  node: RaftState,
  to: NodeId,
  lastIncluded: LogId,
  nextChunk: number,
): void {
  if (node.leaderId !== to) return;
  if (lastIncluded.index <= node.commitIndex) reportInstalled(node, to, lastIncluded);
  else node.post(to, response(node, lastIncluded, { nextChunk }));
}

/**
 * Any response in this term shows that the peer is alive, but confirms no round. It goes to the
 * driver whatever the peer's state, because a transfer that is no longer needed must still finish.
 */
export function onInstallSnapshotResponse(
  node: RaftState,
  from: NodeId,
  response: InstallSnapshotResponse,
): void {
  if (response.term > node.term) {
    adoptTerm(node, response.term, `node ${from} responded with term ${response.term}`);
    return;
  }
  if (node.role.kind !== "leader" || response.term < node.term) return;
  const progress = node.role.progress.get(from);
  if (progress === undefined) return;
  progress.heardMs = node.nowMs;
  node.outbox.snapshot({ kind: "answer", from, message: response });
}

/**
 * Installs a snapshot that is durable locally (paper §7, Figure 13). If the log contains the
 * snapshot's last entry, the entries after it are kept; otherwise the log is reset. Role, vote and
 * leader do not change, since committed state is valid in every term.
 */
export function onSnapshotReceived(
  node: RaftState,
  requestId: RequestId,
  lastIncluded: LogId,
  configuration: MembershipConfiguration,
): void {
  const { leaderId } = node;
  if (lastIncluded.index <= node.commitIndex) {
    const message = `the snapshot ends at index ${lastIncluded.index}, but index ${node.commitIndex} is already committed`;
    node.refuse(requestId, "INVALID_REQUEST", message);
    if (leaderId !== undefined && leaderId !== node.id)
      reportInstalled(node, leaderId, lastIncluded);
    return;
  }
  if (node.role.kind === "leader") {
    // A leader has every committed entry, and its noop will commit whatever the snapshot covers.
    node.refuse(requestId, "INVALID_REQUEST", "a leader cannot install a snapshot");
    return;
  }
  invariant(
    lastIncluded.term <= node.term,
    () => `a snapshot of term ${lastIncluded.term} received in term ${node.term}`,
  );
  node.installSnapshot(lastIncluded, configuration);
  followConfiguration(node);
  node.outbox.reply({ kind: "installed", requestId, lastIncluded });
  if (leaderId !== undefined) reportInstalled(node, leaderId, lastIncluded);
}

/**
 * Reports the snapshot as installed. The entries it covers are committed but may not be durable
 * yet, in which case the response waits for the disk (rule: minimal-sync-wait).
 */
function reportInstalled(node: RaftState, to: NodeId, lastIncluded: LogId): void {
  const message = response(node, lastIncluded, { nextChunk: 0, installed: true });
  if (lastIncluded.index <= node.durability.index) node.post(to, message);
  else node.postAfterPersist(to, message);
}

function response(
  { term }: RaftState,
  lastIncluded: LogId,
  { nextChunk, installed = false }: { readonly nextChunk: number; readonly installed?: boolean },
): InstallSnapshotResponse {
  return { kind: "installSnapshotResponse", term, lastIncluded, nextChunk, installed };
}
