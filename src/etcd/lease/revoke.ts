import { encodeKvWrite } from "@d-engine/codec";
import { decodeRequest, type ServeUnary } from "@d-engine/node";
import { LeaseRevokeRequestSchema } from "@d-engine/proto/etcd";
import { refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { leaseNamed } from "./lease-ids.js";

/** Revokes a lease and deletes its keys. */
export function serveRevoke(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    const { ID: id } = decodeRequest(LeaseRevokeRequestSchema, bytes);
    if (id === 0n) throw refusal("leaseNotFound");
    const command = encodeKvWrite(etcd.commands, { kind: "leaseRevoke", ...leaseNamed(id) });
    return { body: await etcd.write(command, call, ({ revision }) => etcd.done(revision)) };
  };
}
