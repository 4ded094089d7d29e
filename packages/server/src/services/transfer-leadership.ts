import { checkedId } from "@d-engine/client/internal";
import type { AdminNode, LocalNode, ServeUnary } from "@d-engine/node";
import { decodeRequest } from "@d-engine/node";
import { admin as proto } from "@d-engine/proto";

/** Transfers leadership and responds once the target is the leader. */
export function transferLeadership(node: LocalNode, admin: AdminNode): ServeUnary {
  return async (bytes, { caller }) => {
    node.auth.checkRoot(caller, "transfer leadership");
    const { targetId } = decodeRequest(proto.TransferLeadershipRequestSchema, bytes);
    await admin.transferLeadership(checkedId(targetId));
    return { body: new Uint8Array(0) };
  };
}
