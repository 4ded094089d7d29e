import { EngineError, type EngineErrorCode, isEngineError } from "../../../base/errors.ts";
import { type LogIndex, logIndex, type NodeId, nodeId } from "../../../base/ids.ts";
import { sessionNumberOf } from "../../../client/protocol/wire-errors.ts";
import type { MembershipChange, NodeStatus } from "../../../raft/entry.ts";
import { cluster, common, create, toBinary } from "../../../wire/proto/index.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import type { AdminNode } from "../kv-node/admin-node.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { decodeRequest } from "../streams/decode-request.ts";
import type { ServeUnary } from "../streams/served-call.ts";

/**
 * Changes the membership. Only the leader serves this call. A rejected change returns a response
 * with the reason. A change with an unknown outcome fails with a gRPC status, like a write.
 */
export function updateClusterConf(node: LocalNode, admin: AdminNode): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    node.auth.checkRoot(caller, "change the members");
    const request = decodeRequest(cluster.ClusterConfChangeRequestSchema, bytes);
    try {
      checkTerm(Number(request.term), node);
      const { logId } = await admin.changeMembership(changeOf(request.change), {
        version: versionOf(request),
        signal,
        timeoutMs,
      });
      return { body: answer(node, { version: BigInt(logId.index), success: true }) };
    } catch (error) {
      if (!isEngineError(error) || error.outcome === "unknown") throw error;
      return { body: refusal(node, error), leader: error.leader };
    }
  };
}

/** Rust callers send their own term. A stale term means their leader hint is outdated. */
function checkTerm(term: number, node: LocalNode): void {
  const { term: present } = node.status();
  if (term === 0 || term >= present) return;
  const message = `the request has term ${term}, but the cluster is in term ${present}; read the membership again`;
  throw new EngineError("LEADER_CHANGED", message);
}

/** @throws EngineError `INVALID_REQUEST` */
function versionOf(request: cluster.ClusterConfChangeRequest): LogIndex | undefined {
  const { version, expectedVersion } = request;
  const wanted = expectedVersion ?? (version === 0n ? undefined : version);
  if (wanted === undefined) return undefined;
  if (wanted <= Number.MAX_SAFE_INTEGER) return logIndex(Number(wanted));
  const message = `invalid membership version ${wanted}; read the current version again`;
  throw new EngineError("INVALID_REQUEST", message);
}

/** @throws EngineError `INVALID_REQUEST`, `INVALID_ADDRESS` */
function changeOf(wire: common.MembershipChange | undefined): MembershipChange {
  const change = wire?.change;
  switch (change?.case) {
    case "addNode": {
      const { text } = parseHostPort(change.value.address);
      const status = statusOf(change.value.status);
      return { kind: "addNode", nodeId: idOf(change.value.nodeId), address: text, status };
    }
    case "removeNode":
      return { kind: "removeNode", nodeId: idOf(change.value.nodeId) };
    case "promote": {
      const status = statusOf(change.value.status);
      return { kind: "promoteLearner", nodeId: idOf(change.value.nodeId), status };
    }
    case "batchPromote": {
      const status = statusOf(change.value.newStatus);
      return { kind: "batchPromote", nodeIds: change.value.nodeIds.map(idOf), status };
    }
    case "batchRemove":
      return { kind: "batchRemove", nodeIds: change.value.nodeIds.map(idOf) };
    default:
      // An empty change means "exit the joint configuration", which only the leader may propose.
      throw new EngineError("INVALID_REQUEST", "the request contains no membership change");
  }
}

function idOf(value: number): NodeId {
  try {
    return nodeId(value);
  } catch (cause) {
    throw new EngineError("INVALID_REQUEST", (cause as Error).message, { cause });
  }
}

function statusOf(status: common.NodeStatus): NodeStatus | "unspecified" {
  switch (status) {
    case common.NodeStatus.UNSPECIFIED:
      return "unspecified";
    case common.NodeStatus.PROMOTABLE:
      return "promotable";
    case common.NodeStatus.READ_ONLY:
      return "readOnly";
    case common.NodeStatus.ACTIVE:
      return "active";
    default:
      throw new EngineError("INVALID_REQUEST", `invalid member status ${status}`);
  }
}

const WireCode = cluster.ClusterConfUpdateResponse_ErrorCode;
/** Clients that know only these wire codes see every other error as `INTERNAL`. */
const wireCodes: Partial<Record<EngineErrorCode, cluster.ClusterConfUpdateResponse_ErrorCode>> = {
  NOT_LEADER: WireCode.NOT_LEADER,
  VERSION_CONFLICT: WireCode.VERSION_CONFLICT,
  LEADER_CHANGED: WireCode.TERM_OUTDATED,
  INVALID_REQUEST: WireCode.INVALID_CHANGE,
  INVALID_ADDRESS: WireCode.INVALID_CHANGE,
  CHANGE_IN_PROGRESS: WireCode.INVALID_CHANGE,
  LEARNER_NOT_READY: WireCode.INVALID_CHANGE,
  QUORUM_AT_RISK: WireCode.INVALID_CHANGE,
};

function refusal(node: LocalNode, error: EngineError): Uint8Array {
  return answer(node, {
    version: BigInt(node.status().configuration.logId.index),
    success: false,
    errorCode: wireCodes[error.code] ?? WireCode.INTERNAL,
    code: sessionNumberOf(error.code),
    message: error.message,
    leaderId: error.leader?.leaderId ?? 0,
    leaderAddress: error.leader?.address ?? "",
  });
}

function answer(
  node: LocalNode,
  fields: Partial<Omit<cluster.ClusterConfUpdateResponse, "$typeName" | "$unknown">>,
): Uint8Array {
  const { nodeId: id, term } = node.status();
  const schema = cluster.ClusterConfUpdateResponseSchema;
  return toBinary(schema, create(schema, { id, term: BigInt(term), ...fields }));
}
