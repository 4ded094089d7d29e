import { isEngineError } from "@d-engine/core";
import { decodeRequest, type ServeUnary, StatusError } from "@d-engine/node";
import { create, toBinary } from "@d-engine/proto";
import {
  AlarmRequest_AlarmAction as Action,
  AlarmRequestSchema,
  AlarmResponseSchema,
  AlarmType,
  MoveLeaderRequestSchema,
} from "@d-engine/proto/etcd";
import { refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { alarmsOf } from "./alarms.js";

/**
 * Reports NOSPACE while this node rejects writes for lack of space, and CORRUPT for members whose
 * data differs. An alarm ends with its cause, so deactivating it is a no-op.
 */
export function serveAlarm(etcd: EtcdNode): ServeUnary {
  return async (bytes, { caller }) => {
    const { action } = decodeRequest(AlarmRequestSchema, bytes);
    if (action === Action.GET) etcd.node.auth.checkUser(caller);
    else etcd.node.auth.checkRoot(caller, "change alarms");
    if (action === Action.ACTIVATE) {
      throw new StatusError("UNIMPLEMENTED", "etcdserver: alarms are raised by the nodes alone");
    }
    const alarms = alarmsOf(etcd.node).map(({ member, type }) => {
      return { memberID: BigInt(member), alarm: AlarmType[type] };
    });
    const answer = { header: etcd.headerMessage(), alarms };
    return { body: toBinary(AlarmResponseSchema, create(AlarmResponseSchema, answer)) };
  };
}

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
