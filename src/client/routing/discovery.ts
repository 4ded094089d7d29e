import { EngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import { abortable, sleep } from "../../base/timing/sleep.ts";
import type { ClusterView } from "../api/client-types.ts";
import type { ClientTransport } from "../protocol/client-transport.ts";
import type { KnownNode } from "./leader-cache.ts";

export interface DiscoveryOptions {
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  /** Total time allowed for discovery. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** A cluster whose leader is known, is a member, and responds. */
export interface ReadyCluster {
  readonly view: ClusterView;
  readonly leader: KnownNode;
}

/** Why an endpoint cannot be used yet. */
interface NotReady {
  readonly reason: string;
  /** True if a request timed out. */
  readonly isTimeout?: boolean;
}

/** Maximum timeout for one metadata request, regardless of the caller's deadline. */
const metadataTimeoutMs = 3_000;
/** Delay before polling the same endpoint again. */
const askAgainMs = 200;

/**
 * Finds a ready leader by polling all endpoints concurrently, so that one hanging endpoint does not
 * delay the others. The first to report a leader wins. That leader must be a member and must
 * confirm its own leadership.
 *
 * Rejects with `CLUSTER_UNAVAILABLE` after `timeoutMs`, listing the last failure of each endpoint.
 */
export async function discoverCluster(
  endpoints: readonly string[],
  options: DiscoveryOptions,
): Promise<ReadyCluster> {
  options.signal?.throwIfAborted();
  const losers = new AbortController();
  const signals = options.signal === undefined ? [] : [options.signal];
  const signal = AbortSignal.any([losers.signal, ...signals]);
  const deadline = options.clock.nowMs() + options.timeoutMs;
  try {
    const probes = endpoints.map((endpoint) => askUntilReady(endpoint, deadline, signal, options));
    return await Promise.any(probes);
  } catch (error) {
    options.signal?.throwIfAborted();
    const reasons =
      error instanceof AggregateError ? error.errors.map(reasonOf) : [reasonOf(error)];
    throw new EngineError(
      "CLUSTER_UNAVAILABLE",
      `found no ready leader within ${options.timeoutMs} ms: ${joinReasons(reasons)}`,
      { cause: error },
    );
  } finally {
    losers.abort();
  }
}

/** Joins reasons of the form `ENDPOINT: WHY`. Endpoints that failed alike share one. */
function joinReasons(reasons: readonly string[]): string {
  const endpoints = new Map<string, string[]>();
  for (const reason of reasons) {
    const [, endpoint = reason, why = ""] = /^(\S+)(: .*)$/s.exec(reason) ?? [];
    endpoints.set(why, [...(endpoints.get(why) ?? []), endpoint]);
  }
  return [...endpoints].map(([why, alike]) => alike.join(", ") + why).join("; ");
}

/**
 * Polls one endpoint, and rejects with its last failure at the deadline. A timeout does not replace
 * the previous failure, because the final request may have had only a millisecond to complete.
 */
async function askUntilReady(
  endpoint: string,
  deadline: number,
  signal: AbortSignal,
  options: DiscoveryOptions,
): Promise<ReadyCluster> {
  let earlier = "";
  for (;;) {
    const answer = await askOnce(endpoint, deadline, signal, options);
    if (!("reason" in answer)) return answer;
    const { reason, isTimeout } = answer;
    const pauseMs = askAgainMs * (0.75 + options.random.next() / 2);
    if (options.clock.nowMs() + pauseMs >= deadline) {
      throw new Error(isTimeout && earlier !== "" ? `${earlier}, and then ${reason}` : reason);
    }
    if (!isTimeout) earlier = reason;
    await sleep(options.clock, pauseMs, { signal });
  }
}

/** Returns the cluster as `endpoint` sees it, or the reason why it is not ready. */
async function askOnce(
  endpoint: string,
  deadline: number,
  signal: AbortSignal,
  options: DiscoveryOptions,
): Promise<ReadyCluster | NotReady> {
  const view = await viewOf(endpoint, deadline, signal, options);
  if ("reason" in view) return view;
  const leader = leaderOf(view);
  if (leader === undefined) {
    return { reason: `${endpoint}: reachable, but knows no ready leader` };
  }
  if (leader.address === endpoint) return { view, leader };
  const leaderView = await viewOf(leader.address, deadline, signal, options);
  if ("reason" in leaderView) {
    return { ...leaderView, reason: `${endpoint}: reports a leader, but ${leaderView.reason}` };
  }
  if (leaderOf(leaderView)?.id === leader.id) return { view: leaderView, leader };
  return {
    reason: `${endpoint}: reports node ${leader.id} as the leader, but that node disagrees`,
  };
}

async function viewOf(
  address: string,
  deadline: number,
  signal: AbortSignal,
  { transport, clock }: DiscoveryOptions,
): Promise<ClusterView | NotReady> {
  const timeoutMs = Math.max(1, Math.min(metadataTimeoutMs, deadline - clock.nowMs()));
  const answer = await abortable(
    transport.call<"metadata">(address, { kind: "metadata" }, { timeoutMs, signal }),
    signal,
  );
  if (answer.kind === "answered") return answer.result;
  return { reason: answer.failure.message, isTimeout: answer.failure.kind === "deadline" };
}

/** Returns the leader named in `view`, if it is a member with an address. */
export function leaderOf(view: ClusterView): KnownNode | undefined {
  const leader = view.members.find((member) => member.id === view.leaderId);
  return leader === undefined || leader.address === "" ? undefined : leader;
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
