import type { DriverMetrics } from "../../member/node/driver/metrics/metrics.ts";
import type { RaftStatus } from "../../raft/status.ts";

/** A node's resource use after an idle period. */
export interface IdleNode {
  readonly id: number;
  readonly status: RaftStatus;
  readonly metrics: DriverMetrics;
  /** The number of files in its data directory. */
  readonly files: number;
  /** The size of its smallest segments. */
  readonly segmentBytes: number;
  readonly logCacheBytes: number;
  readonly inflightMessagesMax: number;
  readonly snapshotsKept: number;
  /** The number of permanently broken nodes, for which snapshots may stay pending. */
  readonly broken: number;
}

/**
 * Bounded resources: an idle node has no queued work, its log cache is within its limit, and it has
 * no files besides segments, spares, the identity, the lock and retained snapshots.
 */
export function findLeftovers(node: IdleNode): string | undefined {
  const { status, metrics } = node;
  const inflight = Math.max(0, ...status.peers.map((peer) => peer.inflightMessages));
  const counts: readonly (readonly [string, number, number])[] = [
    ["pending proposals", metrics.pendingProposals, 0],
    ["bytes of pending proposals", metrics.pendingProposalBytes, 0],
    ["pending reads", metrics.pendingReads, 0],
    ["reads waiting for the leader", status.pendingReads, 0],
    ["messages waiting for the disk", metrics.heldMessages, 0],
    ["uncommitted bytes", status.uncommittedBytes, 0],
    ["messages in flight to one peer", inflight, node.inflightMessagesMax],
    ["bytes of cached log", status.cachedBytes, node.logCacheBytes],
    ["files", node.files, filesMax(node)],
    ["outgoing snapshots", metrics.snapshotsSending, node.broken],
    ["incoming snapshots", metrics.snapshotsReceiving, 0],
  ];
  const over = counts.find(([, count, max]) => count > max);
  if (over === undefined) return undefined;
  const [what, count, max] = over;
  return `node ${node.id} is idle, but has ${count} ${what} (limit ${max})`;
}

/** Each snapshot has a checksum file, and one extra snapshot may have been abandoned. */
function filesMax({ metrics, segmentBytes, snapshotsKept }: IdleNode): number {
  return Math.ceil(metrics.logBytes / segmentBytes) + otherFiles + 2 * (snapshotsKept + 1);
}

/** A segment being prepared, four spares, the identity and the lock. */
const otherFiles = 7;

/**
 * Checks that timers do not leak. A node may have timers for a message or two in flight to and from
 * each peer, plus its tick, log seal and disk operations. A caller has one timer per connection:
 * one to each node, and one to the load balancer.
 */
export function findTimerLeak(pending: number, nodes: number, callers: number): string | undefined {
  const max = nodes * (timersPerNode + 2 * nodes) + callers * (nodes + 1);
  if (pending <= max) return undefined;
  return `${pending} events are pending on ${nodes} idle nodes (limit ${max})`;
}

const timersPerNode = 6;
