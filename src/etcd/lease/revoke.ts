import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { LeaseRevokeRequestSchema } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { leaseNamed } from "./lease-ids.ts";

/** Revokes a lease and deletes its keys. */
export function serveRevoke(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    const { ID: id } = decodeRequest(LeaseRevokeRequestSchema, bytes);
    if (id === 0n) throw refusal("leaseNotFound");
    const command = encodeKvWrite(etcd.commands, { kind: "leaseRevoke", ...leaseNamed(id) });
    return { body: await etcd.write(command, call, ({ revision }) => etcd.done(revision)) };
  };
}
