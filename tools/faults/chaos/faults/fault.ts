import type { Prng } from "../../../harness/index.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import { type Host, OUTSIDE } from "../network/host.ts";
import type { Network } from "../network/network.ts";

/** The cluster, network and randomness that a fault acts on. */
export interface FaultContext {
  readonly cluster: ChaosCluster;
  readonly network: Network;
  readonly random: Prng;
  readonly electionTimeoutMs: number;
  /** Nodes whose processes must not be stopped. Defaults to none. */
  readonly spared?: ReadonlySet<Host>;
  /** If set, `killOne` waits for a checkpoint to begin, and calls this if one did. */
  readonly onKillInCheckpoint?: (() => void) | undefined;
  /** Logs what the fault is doing. */
  readonly note: (text: string) => void;
}

/**
 * Injects a fault, waits, and heals it. Resolves to whether it had any effect. Rejects if a node
 * misbehaves, for example by failing to start or close.
 */
export type Fault = (context: FaultContext) => Promise<boolean>;

/** Draws a log-uniform duration of `from` to `to` election timeouts, in milliseconds. */
export function drawTimeouts(
  { random, electionTimeoutMs }: FaultContext,
  from: number,
  to: number,
): number {
  return Math.round(random.logUniform(from, to) * electionTimeoutMs);
}

/** Returns the leader, waiting for an election if necessary. */
export async function awaitLeader(context: FaultContext): Promise<Host | undefined> {
  const { cluster, electionTimeoutMs } = context;
  return cluster.leader ?? (await cluster.nextLeader(10 * electionTimeoutMs));
}

/** Returns all node hosts plus the outside clients' host. */
export function allHosts({ cluster }: FaultContext): Host[] {
  return [OUTSIDE, ...cluster.nodes];
}

/** Returns how many nodes can fail while a majority remains. */
export function minorityOf({ cluster }: FaultContext): number {
  return Math.floor((cluster.nodes.length - 1) / 2);
}

/** Returns the nodes that may be stopped. */
export function killableNodes({ cluster, spared }: FaultContext): readonly Host[] {
  return cluster.nodes.filter((node) => spared?.has(node) !== true);
}
