import { wireUsage } from "../../../client/remote/admin/space-messages.ts";
import type { RoleKind } from "../../../raft/effects.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { common, create, admin as proto, toBinary } from "../../../wire/proto/index.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServeUnary } from "../../node/streams/served-call.ts";
import { VERSION } from "../version.ts";

/** Reports the node's status. Like the member list, it requires no authentication. */
export function status(node: LocalNode): ServeUnary {
  return (bytes) => {
    decodeRequest(proto.StatusRequestSchema, bytes);
    const { role, leaderId, peers, divergence, ...now } = node.status();
    const response = create(proto.StatusResponseSchema, {
      nodeId: now.nodeId,
      clusterId: now.clusterId,
      role: ROLES[role],
      term: BigInt(now.term),
      leaderId: leaderId ?? 0,
      leaderReady: now.leaderReady,
      lastLogIndex: BigInt(now.lastLogIndex),
      commitIndex: BigInt(now.commitIndex),
      appliedIndex: BigInt(now.lastApplied),
      revision: BigInt(now.revision),
      keys: BigInt(now.keys),
      logBytes: BigInt(now.logBytes),
      snapshotBytes: BigInt(now.snapshotBytes),
      leases: BigInt(now.leases),
      watches: BigInt(now.watches),
      uptimeMs: BigInt(Math.round(now.uptimeMs)),
      wallMs: BigInt(Math.floor(nodeClock.wallMs())),
      version: VERSION,
      authEnabled: now.authEnabled ?? false,
      lacksClusterSecret: now.lacksClusterSecret ?? false,
      damage: now.damage ?? "",
      limitWarnings: [...(now.limitWarnings ?? [])],
      ...(now.backups && {
        backups: {
          currentAtMs: BigInt(now.backups.currentAtMs ?? 0),
          failure: now.backups.failure ?? "",
          overdue: now.backups.isOverdue,
          conflict: now.backups.conflict?.message ?? "",
          forked: now.backups.conflict?.isFork ?? false,
          ...(now.backups.lagMs !== undefined && { lagMs: BigInt(now.backups.lagMs) }),
        },
      }),
      ...(node.space && { space: wireUsage(node.space.usage()) }),
      ...(divergence && { divergence: { ...divergence, members: [...divergence.members] } }),
      peers: peers.map(({ id, matchIndex, silentMs }) => ({
        nodeId: id,
        matchIndex: BigInt(matchIndex),
        silentMs: BigInt(Math.round(silentMs)),
      })),
    });
    return { body: toBinary(proto.StatusResponseSchema, response) };
  };
}

const ROLES: Readonly<Record<RoleKind, common.NodeRole>> = {
  learner: common.NodeRole.LEARNER,
  follower: common.NodeRole.FOLLOWER,
  preCandidate: common.NodeRole.CANDIDATE,
  candidate: common.NodeRole.CANDIDATE,
  leader: common.NodeRole.LEADER,
};
