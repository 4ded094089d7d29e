import type { NodeId } from "../../../base/ids.ts";
import type { NodeStatus } from "../../../raft/entry.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import { cluster, common, create } from "../../../wire/proto/index.ts";
import type { LocalNodeStatus } from "../kv-node/local-node.ts";

/**
 * Returns the address at which clients can reach this node. It comes from the listener, because the
 * configuration in the log may still hold the address from an earlier run.
 */
export type OwnAddress = (authority: string) => string;

/**
 * Returns the leader to send clients to, if it is a known member. Clients expect that leader to
 * serve them, so this node does not name itself until it has applied its no-op entry.
 */
export function usableLeader(status: LocalNodeStatus): Member | undefined {
  if (status.role === "leader" && !status.leaderReady) return undefined;
  return status.configuration.members.find((member) => member.id === status.leaderId);
}

export function clusterMembership(
  status: LocalNodeStatus,
  ownAddress: string,
): cluster.ClusterMembership {
  const leader = usableLeader(status);
  return create(cluster.ClusterMembershipSchema, {
    version: BigInt(status.configurationVersion),
    nodes: status.configuration.members.map((member) =>
      create(cluster.NodeMetaSchema, {
        id: member.id,
        address: addressOf(member, status.nodeId, ownAddress),
        role: roleOf(member, status),
        status: STATUSES[member.status],
        zone: member.zone ?? "",
      }),
    ),
    ...(leader === undefined ? {} : { currentLeaderId: leader.id }),
  });
}

/** Builds the initial membership, which precedes the first log entry, for a joining node. */
export function bootstrapMembership(members: readonly Member[]): cluster.ClusterMembership {
  const nodes = members.map(({ id, address, status }) => ({
    id,
    address,
    role: common.NodeRole.FOLLOWER,
    status: STATUSES[status],
  }));
  return create(cluster.ClusterMembershipSchema, { nodes });
}

export function addressOf(member: Member, self: NodeId, ownAddress: string): string {
  return member.id === self ? ownAddress : member.address;
}

const STATUSES: Readonly<Record<NodeStatus, common.NodeStatus>> = {
  promotable: common.NodeStatus.PROMOTABLE,
  readOnly: common.NodeStatus.READ_ONLY,
  active: common.NodeStatus.ACTIVE,
};

/** A node knows the leader and the voters, but not whether another node is a candidate. */
function roleOf(member: Member, status: LocalNodeStatus): common.NodeRole {
  if (member.id === status.leaderId) return common.NodeRole.LEADER;
  if (member.status !== "active") return common.NodeRole.LEARNER;
  const isCandidate = status.role === "candidate" || status.role === "preCandidate";
  if (member.id === status.nodeId && isCandidate) return common.NodeRole.CANDIDATE;
  return common.NodeRole.FOLLOWER;
}
