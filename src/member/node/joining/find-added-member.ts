import { EngineError } from "../../../base/errors.ts";
import { type NodeId, nodeId } from "../../../base/ids.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { type CallNodeOptions, callNode } from "./join-caller.ts";

export interface FindMemberOptions extends Pick<CallNodeOptions, "connect"> {
  /** Peer addresses of the running members. */
  readonly endpoints: readonly string[];
  /** Whether a member's address is one of this node's. */
  readonly isOwn: (address: string) => Promise<boolean>;
  /** How long to keep asking while no member responds. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly signal: CancelSignal | undefined;
}

const callTimeoutMs = 2_000;
const pauseMs = 300;
/** How often members must deny knowing this node. A follower may not have seen the change yet. */
const denialsMax = 5;

/**
 * Finds the ID and address under which an operator has added this node to a running cluster.
 * Resolves to `undefined` if the cluster has no such member.
 *
 * @throws EngineError `CLUSTER_UNAVAILABLE` if no member responds in time
 */
export async function findAddedMember(
  options: FindMemberOptions,
): Promise<{ readonly id: NodeId; readonly address: string } | undefined> {
  const { endpoints, isOwn, timeoutMs, clock, connect, signal } = options;
  const deadlineMs = clock.nowMs() + timeoutMs;
  for (let denials = 0; denials < denialsMax; await sleep(clock, pauseMs, { ref: false })) {
    const failures: string[] = [];
    const newest: { version: bigint; own?: { id: NodeId; address: string } } = { version: -1n };
    for (const endpoint of endpoints) {
      signal?.throwIfAborted();
      const call = { connect, timeoutMs: callTimeoutMs, signal, cluster: { id: undefined } };
      const answer = await callNode(endpoint, "getClusterMetadata", new Uint8Array(0), call);
      if (answer.kind === "failed") failures.push(answer.failure.message);
      // A member that lags may still list a removed node with the same address.
      if (answer.kind === "failed" || answer.body.version <= newest.version) continue;
      newest.version = answer.body.version;
      delete newest.own;
      for (const { id, address } of answer.body.nodes) {
        if (await isOwn(address)) newest.own = { id: nodeId(id), address };
      }
    }
    if (newest.own !== undefined) return newest.own;
    if (failures.length < endpoints.length) denials += 1;
    else if (clock.nowMs() >= deadlineMs) {
      const message = `no member responded within ${timeoutMs} ms: ${failures.join("; ")}`;
      throw new EngineError("CLUSTER_UNAVAILABLE", message);
    }
  }
  return undefined;
}
