import { fileURLToPath } from "node:url";
import type { Prng } from "../../../harness/index.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import type { NodeLocations } from "../network/network.ts";
import type { RecordedOperation } from "./recorded-operation.ts";
import { Site } from "./site.ts";
import type { SiteOptions } from "./site-options.ts";

export interface SitesOptions
  extends Pick<
    SiteOptions,
    "thinkMsMax" | "electionTimeoutMs" | "keyEpochsMax" | "sabotage" | "olderRoot"
  > {
  readonly cluster: Pick<ChaosCluster, "nodes" | "lives">;
  readonly network: NodeLocations;
  readonly random: Prng;
  /** The monotonic start time of the run. */
  readonly startNs: bigint;
  readonly onOperation: (operation: RecordedOperation) => void;
}

const clientsPerSite = 2;
const script = fileURLToPath(new URL("./site-main.ts", import.meta.url));

/** Starts clients on each node's host, plus outside clients that know all nodes. */
export function startSites(options: SitesOptions): Site<RecordedOperation>[] {
  const { cluster, network, random, startNs, onOperation, ...shared } = options;
  const all = cluster.nodes.map((node) => network.addressOf(node));
  return [0, ...cluster.nodes].map((host) => {
    const node = host === 0 ? random.pick(cluster.nodes) : host;
    const endpoint = network.addressOf(node);
    const siteOptions: SiteOptions = {
      ...shared,
      name: host === 0 ? "outside" : `beside-${host}`,
      endpoints: host === 0 ? all : [endpoint],
      local: { node: String(node), endpoint },
      clients: clientsPerSite,
      seed: random.uint32(),
      startNs: String(startNs),
    };
    return new Site({ network, host, script, options: siteOptions, onLine: onOperation });
  });
}
