import { connectAdmin, isEngineError } from "d-engine/client";
import type { ChaosCluster } from "./chaos-cluster.ts";
import type { Host } from "./network/host.ts";
import type { NodeLocations } from "./network/network.ts";

/** Makes one attempt to transfer leadership to `to`. Resolves with the reason if that fails. */
export async function handOver(
  cluster: ChaosCluster,
  network: NodeLocations,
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
  return cluster.leader === to ? undefined : `node ${cluster.leader} is the leader`;
}
