import type { SnapshotLabel } from "../../../raft/message.ts";
import { create, admin as proto, toBinary } from "../../../wire/proto/index.ts";
import { type AdminNode, saveFreshSnapshot } from "../../node/kv-node/admin-node.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServeUnary } from "../../node/streams/served-call.ts";

/** Serves the SaveSnapshot RPC, which takes a snapshot in this node's data directory. */
export function saveSnapshot(node: LocalNode, admin: AdminNode): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    node.auth.checkRoot(caller, "take snapshots");
    const { eventual } = decodeRequest(proto.SaveSnapshotRequestSchema, bytes);
    const label = await saveFreshSnapshot(node, admin, { eventual, signal, timeoutMs });
    const response = create(proto.SaveSnapshotResponseSchema, { snapshot: wireInfo(label) });
    return { body: toBinary(proto.SaveSnapshotResponseSchema, response) };
  };
}

export function wireInfo({ lastIncluded, checksum, bytes }: SnapshotLabel): proto.SnapshotInfo {
  const { term, index } = lastIncluded;
  return create(proto.SnapshotInfoSchema, {
    lastIncluded: { term: BigInt(term), index: BigInt(index) },
    checksum,
    bytes: BigInt(bytes),
  });
}
