import type { SnapshotLabel } from "@d-engine/core";
import type { LocalNode, ServeUnary } from "@d-engine/node";
import { type AdminNode, decodeRequest, saveFreshSnapshot } from "@d-engine/node";
import { create, admin as proto, toBinary } from "@d-engine/proto";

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
