import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { MemberListResponseSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { membersOf } from "./members.ts";

export function serveMemberList(etcd: EtcdNode): ServeUnary {
  return async (_request, { authority, caller, headers }) => {
    etcd.node.auth.checkUser(caller);
    await etcd.begun({ caller, headers });
    const answer = { header: etcd.headerMessage(), members: membersOf(etcd, authority) };
    return { body: toBinary(MemberListResponseSchema, create(MemberListResponseSchema, answer)) };
  };
}
