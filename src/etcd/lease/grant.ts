import { encodeKvWrite } from "@d-engine/codec";
import { invariant } from "@d-engine/core";
import { LEASE_KEYS_MOST } from "@d-engine/kv";
import { decodeRequest, type ServeUnary } from "@d-engine/node";
import { create, toBinary } from "@d-engine/proto";
import { LeaseGrantRequestSchema, LeaseGrantResponseSchema } from "@d-engine/proto/etcd";
import { refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { leaseNamed } from "./lease-ids.js";

/** TTL limits in seconds. Shorter TTLs are rounded up, as in etcd, and longer ones are capped. */
const ttlMin = 2n;
const ttlMax = 10n * 365n * 24n * 3_600n;
const ttlRefused = 9_000_000_000n;

export function serveGrant(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    const { ID: id, TTL: ttl } = decodeRequest(LeaseGrantRequestSchema, bytes);
    if (ttl > ttlRefused) throw refusal("leaseTooLong");
    const seconds = ttl < ttlMin ? ttlMin : ttl > ttlMax ? ttlMax : ttl;
    const command = encodeKvWrite(etcd.commands, {
      ...{ kind: "leaseGrant", ...leaseNamed(id), ttlMs: Number(seconds) * 1_000 },
      ...{ session: false, keysMax: LEASE_KEYS_MOST },
    });
    const body = await etcd.write(command, call, ({ detail }) => {
      invariant(detail?.kind === "lease", "expected a lease outcome for a grant");
      const granted = { ID: id === 0n ? BigInt(detail.id) : id, TTL: seconds };
      const message = create(LeaseGrantResponseSchema, {
        header: etcd.headerMessage(),
        ...granted,
      });
      return toBinary(LeaseGrantResponseSchema, message);
    });
    return { body };
  };
}
