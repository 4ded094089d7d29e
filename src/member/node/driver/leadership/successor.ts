import { isEngineError } from "../../../../base/errors.ts";
import type { NodeId } from "../../../../base/ids.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { PeerStatus, RaftStatus } from "../../../../raft/status.ts";

/**
 * Tries to transfer leadership, and once more if a voter still responds: the first successor may have been
 * restarting. Failures are only logged, since an election will follow.
 */
export async function handOver(
  node: { transferLeadership(target: NodeId): Promise<void> },
  successor: NodeId,
  logger: Logger,
  nextSuccessor?: () => NodeId | undefined,
): Promise<void> {
  try {
    await node.transferLeadership(successor);
  } catch (error) {
    if (!isEngineError(error)) throw error;
    const next = nextSuccessor?.();
    if (next !== undefined) return await handOver(node, next, logger);
    logger.info(`closing without transferring leadership: ${error.message}`);
  }
}

/**
 * Picks the voter that could take over soonest: the one with the longest log among those that are
 * replicating, have responded recently and pass `accepts`. Returns `undefined` if this node is not
 * the leader or no voter qualifies.
 */
export function successorOf(
  status: RaftStatus,
  accepts: (peer: PeerStatus) => boolean = () => true,
): NodeId | undefined {
  if (status.role !== "leader") return undefined;
  const voters = new Set(
    status.configuration.members.filter((m) => m.status === "active").map((m) => m.id),
  );
  const candidates = status.peers.filter((peer) => {
    const { id, state, silentMs } = peer;
    const couldLead = voters.has(id) && state === "replicate" && silentMs < silentMsMax;
    return couldLead && accepts(peer);
  });
  candidates.sort((a, b) => b.matchIndex - a.matchIndex || a.id - b.id);
  return candidates[0]?.id;
}

/** A peer that has been silent for longer is unlikely to take over. */
const silentMsMax = 1000;
