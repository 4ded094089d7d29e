import { connectAdmin } from "@d-engine/client";
import { isEngineError } from "@d-engine/core";
import type { ChaosCluster } from "./chaos-cluster.js";
import type { Host } from "./network/host.js";
import type { NodePlaces } from "./network/network.js";

/** Asks for another leader, once. Resolves to why it does not lead then, if it does not. */
export async function handOver(
  cluster: ChaosCluster,
  network: NodePlaces,
  to: Host,
  timeoutMs: number,
): Promise<string | undefined> {
  if (cluster.leader === to) return undefined;
  const addresses = cluster.nodes.map((node) => network.addressOf(node));
  await using admin = connectAdmin(addresses, { timeoutMs });
  const elected = cluster.nextLeader(timeoutMs);
  try {
    await admin.transferLeadership(to);
  } catch (error) {
    if (!isEngineError(error)) throw error;
    return error.message;
  }
  await elected;
  return cluster.leader === to ? undefined : `node ${cluster.leader} leads`;
}
