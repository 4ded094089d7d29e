import { isEngineError } from "../../base/errors.ts";
import { type ServedRequest, StatusError } from "../../member/node/streams/served-call.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import {
  LeaseKeepAliveRequestSchema,
  LeaseKeepAliveResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, fromBinary, toBinary } from "../../wire/proto/index.ts";
import { refusal, toEtcdError } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { isForwarded, leaderAddress } from "../leader/at-leader.ts";
import { leaderChange } from "../leader/leader-change.ts";
import { leaseNamed } from "./lease-ids.ts";

/** The keep-alive stream that asks for a renewal. */
export interface Renewer extends Pick<ServedRequest, "path" | "caller" | "authority" | "headers"> {
  readonly isClosed: () => boolean;
}

/**
 * Renews a lease at the leader, and returns its TTL in seconds, or 0 if it does not exist. A renewal
 * may be applied twice, so it is retried across elections even if its outcome is unknown.
 */
export async function renew(etcd: EtcdNode, id: bigint, call: Renewer): Promise<bigint> {
  if (id === 0n) return 0n;
  // The member that forwarded the renewal retries it.
  if (isForwarded(call)) return await renewHere(etcd, id, call);
  const { driver } = etcd.node;
  const { clock } = etcd.setup.streams.watch;
  const endMs = clock.nowMs() + driver.options.requestTimeoutMs;
  for (let leftMs = endMs - clock.nowMs(); leftMs >= 1; leftMs = endMs - clock.nowMs()) {
    if (!driver.serving || call.isClosed()) throw refusal("stopped");
    try {
      if (driver.leads) return await renewHere(etcd, id, call);
      const address = leaderAddress(etcd);
      const ttl =
        address === undefined ? undefined : await renewAt(etcd, address, id, call, leftMs);
      if (ttl !== undefined) return ttl;
    } catch (error) {
      const told = toEtcdError(error);
      if (!(told instanceof StatusError) || !transient.has(told.status)) throw error;
    }
    await leaderChange(etcd, Math.max(0, endMs - clock.nowMs()));
  }
  throw refusal(driver.leader.current === undefined ? "noLeader" : "timedOut");
}

const transient: ReadonlySet<string> = new Set(["UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED"]);

async function renewHere(etcd: EtcdNode, id: bigint, { caller }: Renewer): Promise<bigint> {
  const command = encodeKvWrite(etcd.commands, { kind: "leaseKeepAlive", ...leaseNamed(id) });
  try {
    return await etcd.write(command, { caller, timeoutMs: undefined }, ({ detail }) =>
      detail?.kind === "lease" ? BigInt(Math.floor(detail.ttlMs / 1_000)) : 0n,
    );
  } catch (error) {
    if (isEngineError(error, "LEASE_NOT_FOUND")) return 0n;
    throw error;
  }
}

/**
 * Sends the leader a stream with one request. Resolves with `undefined` as soon as the leader
 * changes, because one that is cut off would hold the renewal until the lease has expired.
 */
async function renewAt(
  { node, setup }: EtcdNode,
  address: string,
  id: bigint,
  { path, caller, authority, headers }: Renewer,
  timeoutMs: number,
): Promise<bigint | undefined> {
  const request = toBinary(
    LeaseKeepAliveRequestSchema,
    create(LeaseKeepAliveRequestSchema, { ID: id }),
  );
  const abandoned = new AbortController();
  const { signal } = abandoned;
  const call = { path, caller, authority, headers, signal, timeoutMs, greet: () => undefined };
  const replaced = new Promise<undefined>((resolve) => {
    signal.addEventListener("abort", () => resolve(undefined), { once: true });
  });
  const unsubscribe = node.driver.leader.subscribe(() => abandoned.abort());
  try {
    const answer = await Promise.race([replaced, setup.members.ask(address, request, call)]);
    return answer && fromBinary(LeaseKeepAliveResponseSchema, answer.body).TTL;
  } finally {
    unsubscribe();
  }
}
