import { setTimeout as pause } from "node:timers/promises";
import type { Prng } from "../../../harness/index.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import { FAULTS, FaultDeck, type FaultName } from "../faults/fault-deck.ts";
import { handOver } from "../hand-over.ts";
import type { Host } from "../network/host.ts";
import type { Network } from "../network/network.ts";
import type { FaultLine } from "./soak-lines.ts";

export interface FaultPlanOptions {
  readonly cluster: ChaosCluster;
  readonly network: Network;
  readonly random: Prng;
  readonly electionTimeoutMs: number;
  /** The only node that gets restarted. The others live for the whole run. */
  readonly mortal: Host;
  /** The mean time between faults, drawn from 0.5 to 1.5 times this value. */
  readonly calmMs: number;
  readonly nowS: () => number;
  readonly onFault: (fault: FaultLine) => void;
  readonly note: (text: string) => void;
}

const endTheLeader: readonly FaultName[] = ["kill leader", "restart leader"];
const names: readonly FaultName[] = [
  ...endTheLeader,
  "kill one",
  "restart one",
  "pause leader",
  "pause followers",
  "pause wave",
  "isolate leader",
  "split minority",
  "leader one way",
  "follower one way",
  "cut one link",
  "reset connections",
  "slow links",
];
const transferTimeoutMs = 5_000;

/**
 * Injects faults at intervals until the signal aborts. Only one node is ever restarted, because
 * slow leaks show only in long-lived processes.
 */
export async function injectFaults(options: FaultPlanOptions, signal: AbortSignal): Promise<void> {
  const { cluster, network, random, calmMs, mortal, nowS, onFault, note } = options;
  const deck = new FaultDeck(names, random.split("deck"));
  const spared = new Set(cluster.nodes.filter((node) => node !== mortal));
  while (!signal.aborted) {
    const waitMs = random.uniform(calmMs / 2, (calmMs * 3) / 2);
    await pause(waitMs, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return;
    const name = deck.draw();
    const own = random.split(name);
    const fromS = nowS();
    if (endTheLeader.includes(name)) {
      const reason = await handOver(cluster, network, mortal, transferTimeoutMs);
      if (reason !== undefined) note(`leadership transfer to ${mortal} failed: ${reason}`);
    }
    const context = {
      ...options,
      spared,
      random: own,
      note: (text: string) => note(`${name}: ${text}`),
    };
    const hit = await FAULTS[name](context);
    for (const node of cluster.nodes) await cluster.start(node);
    onFault({ kind: "fault", name, fromS, untilS: nowS(), hit });
  }
}
