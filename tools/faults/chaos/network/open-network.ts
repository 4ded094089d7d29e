import type { Prng } from "../../../harness/index.ts";
import { NamespaceNetwork } from "./namespace-network.ts";
import type { Network } from "./network.ts";
import { ProxyNetwork } from "./proxy-network.ts";

/** Opens the network for a run. Rejects with the reason if this machine does not support it. */
export async function openNetwork(
  kind: Network["kind"],
  nodeCount: number,
  random: Prng,
): Promise<Network> {
  switch (kind) {
    case "proxy":
      return await ProxyNetwork.open(nodeCount);
    case "namespaces":
      return await openNamespaces(nodeCount, random);
  }
}

async function openNamespaces(nodeCount: number, random: Prng): Promise<Network> {
  const reason = await NamespaceNetwork.unavailable();
  if (reason !== undefined) throw new Error(`${reason}; use --network proxy instead`);
  return await NamespaceNetwork.open(nodeCount, random);
}
