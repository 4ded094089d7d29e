import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../../raft/ports/storage-engine.ts";

/**
 * Returns an error if a committed configuration has removed this node. A configuration from before
 * this data directory joined refers to an earlier node with the same ID and is ignored. An outgoing
 * voter remains a member until the joint configuration ends (rule: membership-changes).
 */
export function removalOf(
  { nodeId, joinedAt }: NodeIdentity,
  { logId, members, outgoingVoters }: MembershipConfiguration,
): EngineError | undefined {
  if (logId.index <= joinedAt) return undefined;
  if (members.some(({ id }) => id === nodeId) || outgoingVoters?.includes(nodeId)) return undefined;
  return removed(nodeId, `log entry ${logId.index} or earlier`);
}

/**
 * Returns an error for a peer's report that entry `by` removed this node. The report is ignored if
 * the node joined after that entry, or has applied it and is still a member. Thanks to these
 * reports, members need not keep connections to removed nodes that might come back.
 */
export function reportedRemoval(
  { nodeId, joinedAt }: NodeIdentity,
  { logId }: MembershipConfiguration,
  by: LogIndex,
): EngineError | undefined {
  if (by <= joinedAt || by <= logId.index) return undefined;
  return removed(nodeId, `log entry ${by}, as reported by another member`);
}

function removed(id: NodeId, by: string): EngineError {
  return new EngineError(
    "NODE_REMOVED",
    `node ${id} was removed from the cluster by ${by} and is stopping; delete its data ` +
      'directory, and to bring it back, run "d-engine member add" and start it again',
  );
}
