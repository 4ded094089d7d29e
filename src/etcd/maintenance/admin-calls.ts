import { isEngineError } from "../../base/errors.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { MoveLeaderRequestSchema } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";

/** Defragment is a no-op: files are replaced whole, and memory is freed automatically. */
export function serveDefragment(etcd: EtcdNode): ServeUnary {
  return (_request, { caller }) => {
    etcd.node.auth.checkRoot(caller, "defragment");
    return { body: etcd.done(etcd.node.store.revision) };
  };
}

/** Transfers leadership to another voter. As in etcd, the request must be sent to the leader. */
export function serveMoveLeader(etcd: EtcdNode): ServeUnary {
  return async (bytes, { caller }) => {
    const { node } = etcd;
    node.auth.checkRoot(caller, "move the leader");
    const { targetID } = decodeRequest(MoveLeaderRequestSchema, bytes);
    if (!node.driver.leads) throw refusal("notLeader");
    const target = node.driver.configuration.members.find(({ id }) => BigInt(id) === targetID);
    if (target === undefined) throw refusal("badTransferee");
    try {
      if (target.id !== node.identity.nodeId) await node.driver.transferLeadership(target.id);
    } catch (error) {
      throw isEngineError(error, "INVALID_REQUEST") ? refusal("badTransferee") : error;
    }
    return { body: etcd.done(node.store.revision) };
  };
}
