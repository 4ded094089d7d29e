import type { ServeUnary } from "@d-engine/node";
import { create, toBinary } from "@d-engine/proto";
import { MemberListResponseSchema } from "@d-engine/proto/etcd";
import type { EtcdNode } from "../etcd-node.js";
import { membersOf } from "./members.js";

export function serveMemberList(etcd: EtcdNode): ServeUnary {
  return async (_request, { authority, caller, headers }) => {
    etcd.node.auth.checkUser(caller);
    await etcd.begun({ caller, headers });
    const answer = { header: etcd.headerMessage(), members: membersOf(etcd, authority) };
    return { body: toBinary(MemberListResponseSchema, create(MemberListResponseSchema, answer)) };
  };
}
