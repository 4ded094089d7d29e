import { EngineError } from "../../../base/errors.ts";
import { logIndex, type NodeId, nodeId, term } from "../../../base/ids.ts";
import type { MembershipChange, NodeStatus } from "../../../raft/entry.ts";
import {
  admin,
  cluster,
  common,
  create,
  type DescMessage,
  fromBinary,
  type MessageShape,
  toBinary,
} from "../../../wire/proto/index.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import type {
  BackedUp,
  DivergenceReport,
  MembersChanged,
  NewMember,
  NodeReport,
  SnapshotInfo,
  Verification,
  VerifiedMember,
} from "../../api/admin/cluster-admin.ts";
import { engineCodeOfSessionNumber, leaderHintOf } from "../../protocol/wire-errors.ts";
import { roleOfWire } from "../../protocol/wire-messages.ts";
import { usageOf } from "./space-messages.ts";

/** Validates a new member and builds the change that adds it. @internal */
export function additionOf({ id, address, status = "promotable" }: NewMember): MembershipChange {
  if (status !== "promotable" && status !== "readOnly") {
    const message = `member status must be promotable or readOnly, got ${JSON.stringify(status)}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const { text } = parseHostPort(address);
  return { kind: "addNode", nodeId: checkedId(id), address: text, status };
}

/** Builds the change that removes one or more members atomically. @internal */
export function removalOf(ids: number | readonly number[]): MembershipChange {
  const [first, ...more] = idsOf(ids);
  return more.length === 0
    ? { kind: "removeNode", nodeId: first }
    : { kind: "batchRemove", nodeIds: [first, ...more] };
}

/** Builds the change that promotes one or more learners atomically. @internal */
export function promotionOf(ids: number | readonly number[]): MembershipChange {
  const [first, ...more] = idsOf(ids);
  return more.length === 0
    ? { kind: "promoteLearner", nodeId: first, status: "active" }
    : { kind: "batchPromote", nodeIds: [first, ...more], status: "active" };
}

/** Throws `INVALID_REQUEST` if `id` is not a valid node id. @internal */
export function checkedId(id: number): NodeId {
  try {
    return nodeId(id);
  } catch (cause) {
    throw new EngineError("INVALID_REQUEST", (cause as Error).message, { cause });
  }
}

export function encodeChange(change: MembershipChange, version: number | undefined): Uint8Array {
  const request = create(cluster.ClusterConfChangeRequestSchema, {
    version: BigInt(version ?? 0),
    change: wireChange(change),
  });
  if (version !== undefined) request.expectedVersion = BigInt(version);
  return toBinary(cluster.ClusterConfChangeRequestSchema, request);
}

/** @throws EngineError if the node rejected the change */
export function decodeChanged(body: Uint8Array): MembersChanged {
  const response = decode(cluster.ClusterConfUpdateResponseSchema, body);
  if (response.success) return { version: Number(response.version) };
  const code = engineCodeOfSessionNumber(response.code) ?? "INVALID_REQUEST";
  throw new EngineError(code, response.message || "the node rejected the change without a reason", {
    leader: leaderHintOf(response.leaderId, response.leaderAddress),
  });
}

export function decodeStatus(body: Uint8Array): NodeReport {
  const { role, leaderId, peers, ...status } = decode(admin.StatusResponseSchema, body);
  const known = roleOfWire(role);
  if (known === undefined || status.nodeId === 0) {
    throw new EngineError("INVALID_RESPONSE", "status response has no valid node id or role");
  }
  return {
    nodeId: nodeId(status.nodeId),
    ...(status.clusterId !== "" && { clusterId: status.clusterId }),
    role: known,
    term: Number(status.term),
    leaderId: leaderId === 0 ? undefined : nodeId(leaderId),
    leaderReady: status.leaderReady,
    lastLogIndex: Number(status.lastLogIndex),
    commitIndex: Number(status.commitIndex),
    appliedIndex: Number(status.appliedIndex),
    revision: Number(status.revision),
    keys: Number(status.keys),
    logBytes: Number(status.logBytes),
    snapshotBytes: Number(status.snapshotBytes),
    leases: Number(status.leases),
    watches: Number(status.watches),
    uptimeMs: Number(status.uptimeMs),
    ...(status.wallMs > 0n && { wallMs: Number(status.wallMs) }),
    version: status.version,
    authEnabled: status.authEnabled,
    lacksClusterSecret: status.lacksClusterSecret,
    limitWarnings: status.limitWarnings,
    ...(status.backups && {
      backups: {
        currentAtMs: Number(status.backups.currentAtMs) || undefined,
        failure: status.backups.failure || undefined,
        isOverdue: status.backups.overdue,
        ...(status.backups.conflict && {
          conflict: { isFork: status.backups.forked, message: status.backups.conflict },
        }),
        ...(status.backups.lagMs !== undefined && { lagMs: Number(status.backups.lagMs) }),
      },
    }),
    ...(status.space && { space: usageOf(status.space) }),
    ...(status.damage && { damage: status.damage }),
    ...(status.divergence && { divergence: divergenceOf(status.divergence) }),
    peers: peers.map((peer) => ({
      id: checkedId(peer.nodeId),
      matchIndex: Number(peer.matchIndex),
      silentMs: Number(peer.silentMs),
    })),
  };
}

function divergenceOf({ members, isUndecided, message }: admin.Divergence): DivergenceReport {
  return { members: members.map(checkedId), isUndecided, message };
}

export function decodeVerification(body: Uint8Array): Verification {
  const { index, members } = decode(admin.VerifyResponseSchema, body);
  return {
    index: Number(index),
    members: members.map(({ nodeId: id, hash, missing }) => ({
      id: checkedId(id),
      ...(hash === "" ? { missing: MISSING.get(missing) ?? "otherVersion" } : { hash }),
    })),
  };
}

const MISSING: ReadonlyMap<admin.MissingHash, VerifiedMember["missing"]> = new Map([
  [admin.MissingHash.UNREACHABLE, "unreachable"],
  [admin.MissingHash.UNFINISHED, "unfinished"],
]);

export function encodeTransfer(target: NodeId): Uint8Array {
  const request = create(admin.TransferLeadershipRequestSchema, { targetId: target });
  return toBinary(admin.TransferLeadershipRequestSchema, request);
}

export function encodeSnapshotRequest(eventual: boolean): Uint8Array {
  return toBinary(
    admin.SaveSnapshotRequestSchema,
    create(admin.SaveSnapshotRequestSchema, { eventual }),
  );
}

export function encodeDownloadRequest(eventual: boolean): Uint8Array {
  const schema = admin.DownloadSnapshotRequestSchema;
  return toBinary(schema, create(schema, { eventual, checksumLast: true }));
}

export function decodeSaved(body: Uint8Array): SnapshotInfo {
  return infoOf(decode(admin.SaveSnapshotResponseSchema, body).snapshot);
}

export function decodePiece(body: Uint8Array): admin.SnapshotPiece {
  return decode(admin.SnapshotPieceSchema, body);
}

export function infoOf(info: admin.SnapshotInfo | undefined): SnapshotInfo {
  const { lastIncluded } = info ?? {};
  if (info === undefined || lastIncluded === undefined) {
    throw new EngineError("INVALID_RESPONSE", "response has no snapshot metadata");
  }
  return {
    lastIncluded: {
      term: term(Number(lastIncluded.term)),
      index: logIndex(Number(lastIncluded.index)),
    },
    checksum: Buffer.from(info.checksum).toString("hex"),
    bytes: Number(info.bytes),
  };
}

export function encodeBackUp(full: boolean): Uint8Array {
  return toBinary(admin.BackUpRequestSchema, create(admin.BackUpRequestSchema, { full }));
}

export function decodeBackedUp(body: Uint8Array): BackedUp {
  return { revision: Number(decode(admin.BackUpResponseSchema, body).revision) };
}

function idsOf(ids: number | readonly number[]): readonly [NodeId, ...NodeId[]] {
  const list = [...new Set(typeof ids === "number" ? [ids] : ids)].map(checkedId);
  const [first, ...more] = list;
  if (first !== undefined) return [first, ...more];
  throw new EngineError("INVALID_REQUEST", "specify at least one member");
}

function wireChange(change: MembershipChange): common.MembershipChange {
  const schema = common.MembershipChangeSchema;
  switch (change.kind) {
    case "addNode": {
      const { nodeId, address, status } = change;
      const value = create(common.AddNodeSchema, { nodeId, address, status: STATUSES[status] });
      return create(schema, { change: { case: "addNode", value } });
    }
    case "removeNode": {
      const value = create(common.RemoveNodeSchema, { nodeId: change.nodeId });
      return create(schema, { change: { case: "removeNode", value } });
    }
    case "promoteLearner": {
      const { nodeId, status } = change;
      const value = create(common.PromoteLearnerSchema, { nodeId, status: STATUSES[status] });
      return create(schema, { change: { case: "promote", value } });
    }
    case "batchPromote": {
      const nodeIds = [...change.nodeIds];
      const newStatus = STATUSES[change.status];
      const value = create(common.BatchPromoteSchema, { nodeIds, newStatus });
      return create(schema, { change: { case: "batchPromote", value } });
    }
    case "batchRemove": {
      const value = create(common.BatchRemoveSchema, { nodeIds: [...change.nodeIds] });
      return create(schema, { change: { case: "batchRemove", value } });
    }
    case "leaveJoint":
      return create(schema);
  }
}

const STATUSES: Readonly<Record<NodeStatus | "unspecified", common.NodeStatus>> = {
  unspecified: common.NodeStatus.UNSPECIFIED,
  promotable: common.NodeStatus.PROMOTABLE,
  readOnly: common.NodeStatus.READ_ONLY,
  active: common.NodeStatus.ACTIVE,
};

/** @throws EngineError `INVALID_RESPONSE` */
export function decode<Desc extends DescMessage>(
  schema: Desc,
  body: Uint8Array,
): MessageShape<Desc> {
  try {
    return fromBinary(schema, body);
  } catch (cause) {
    const message = `cannot decode a response of ${body.length} bytes as ${schema.typeName}`;
    throw new EngineError("INVALID_RESPONSE", message, { cause });
  }
}
