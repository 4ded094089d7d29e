import { checkedId } from "@d-engine/client/internal";
import type { AdminNode, LocalNode, ServeUnary } from "@d-engine/node";
import { decodeRequest } from "@d-engine/node";
import { admin as proto } from "@d-engine/proto";

/** Hands leadership on; answers when the target leads. */
export function transferLeadership(node: LocalNode, admin: AdminNode): ServeUnary {
  return async (bytes, { caller }) => {
    node.auth.checkRoot(caller, "hand leadership over");
    const { targetId } = decodeRequest(proto.TransferLeadershipRequestSchema, bytes);
    await admin.transferLeadership(checkedId(targetId));
    return { body: new Uint8Array(0) };
  };
}
