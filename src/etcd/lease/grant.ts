import { invariant } from "../../base/invariant.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { LEASE_KEYS_MOST } from "../../store/kv/leases/bounds.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { LeaseGrantRequestSchema, LeaseGrantResponseSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { leaseNamed } from "./lease-ids.ts";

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
