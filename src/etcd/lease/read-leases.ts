import { accessOf, type Caller, throwDenial } from "../../member/node/kv-node/caller.ts";
import type { KvNode } from "../../member/node/kv-node/kv-node.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import type { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import type { InParts } from "../../store/kv/parts.ts";
import {
  LeaseLeasesResponseSchema,
  LeaseTimeToLiveRequestSchema,
  LeaseTimeToLiveResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { leaseNamed } from "./lease-ids.ts";

/** Returns a lease's remaining TTL in whole seconds, or -1 if the lease does not exist. */
export function serveTimeToLive(etcd: EtcdNode): ServeUnary {
  return async (bytes, { caller, headers, timeoutMs }) => {
    const { ID: id, keys } = decodeRequest(LeaseTimeToLiveRequestSchema, bytes);
    await etcd.begun({ caller, headers });
    const named = leaseNamed(id);
    const options = { caller, timeoutMs, consistency: "linearizable" } as const;
    const idOf = ({ leaseNames }: KvStateMachine) => leaseNames.idOf(0, named.alias);
    const own = named.alias === undefined ? named.id : await etcd.node.readWith(idOf, options);
    const query = { kind: "leaseTimeToLive", id: own, keys } as const;
    const status = await etcd.node.query(query, options);
    const isThere = status.kind === "lease" && status.ttlMs > 0;
    const message = create(LeaseTimeToLiveResponseSchema, {
      ...{ header: etcd.headerMessage(), ID: id },
      TTL: isThere ? BigInt(Math.floor(status.remainingMs / 1_000)) : -1n,
      grantedTTL: isThere ? BigInt(Math.floor(status.ttlMs / 1_000)) : 0n,
      keys: isThere ? [...status.keys] : [],
    });
    return { body: toBinary(LeaseTimeToLiveResponseSchema, message) };
  };
}

/** Lists the IDs of all leases. */
export function serveLeases(etcd: EtcdNode): ServeUnary {
  return async (_request, { caller, headers, timeoutMs }) => {
    await etcd.begun({ caller, headers });
    const options = { caller, timeoutMs, consistency: "linearizable" } as const;
    const found = await etcd.node.query({ kind: "leaseList" }, options);
    const ids = found.kind === "leases" ? found.ids : [];
    const header = create(LeaseLeasesResponseSchema, { header: etcd.headerMessage() });
    const leases = await etcd.inTurns(encodeLeases(etcd.node, caller, ids));
    return { body: Buffer.concat([toBinary(LeaseLeasesResponseSchema, header), ...leases]) };
  };
}

const leasesPerPart = 5_000;

/**
 * Encodes the lease list incrementally. @throws EngineError `PERMISSION_DENIED`, `UNAUTHENTICATED`
 */
function* encodeLeases(
  node: KvNode,
  caller: Caller,
  ids: readonly number[],
): InParts<readonly Uint8Array[]> {
  const pieces: Uint8Array[] = [];
  for (let from = 0; from < ids.length; from += leasesPerPart) {
    if (from > 0) yield;
    const part = ids.slice(from, from + leasesPerPart);
    checkLeases(node, caller, part);
    const leases = part.map((id) => ({ ID: node.store.leaseNames.aliasOf(id) }));
    const answer = create(LeaseLeasesResponseSchema, { leases });
    pieces.push(toBinary(LeaseLeasesResponseSchema, answer));
  }
  return pieces;
}

/** As in etcd, listing leases requires read permission for the keys of every lease. */
function checkLeases({ store }: KvNode, caller: Caller, ids: readonly number[]): void {
  const access = accessOf(store.auth, caller);
  if (access === undefined || access.root) return;
  for (const id of ids) {
    throwDenial(store.queryDenialOf({ kind: "leaseTimeToLive", id, keys: true }, access));
  }
}
