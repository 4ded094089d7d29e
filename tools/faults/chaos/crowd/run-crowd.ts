import { mkdir, rm } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "d-engine/client";
import { ChaosCluster } from "../chaos-cluster.ts";
import { Site } from "../clients/site.ts";
import { DirectNetwork } from "../network/direct-network.ts";
import { type Host, OUTSIDE } from "../network/host.ts";
import { type CrowdLine, type CrowdRole, type CrowdSiteOptions, keyAt } from "./site-options.ts";

export interface CrowdOptions {
  /** The root of a checkout in which the packages and this tool are built. */
  readonly root: string;
  /** Holds data and logs, and is removed at the end. */
  readonly folder: string;
  readonly keys: number;
  readonly minutes: number;
  readonly progress: (line: string) => void;
}

export interface CrowdReport {
  /** The number of elections after the store was filled. */
  readonly elections: number;
  readonly callers: readonly CrowdLine[];
  /** Failures of nodes or client processes. */
  readonly problems: readonly string[];
}

const nodeCount = 3;
const valueBytes = 100;
const putsAtOnce = 500;
const stopTimeoutMs = 60_000;
const site = fileURLToPath(new URL("./site-main.ts", import.meta.url));
const busy: readonly CrowdRole[] = ["put", "read", "delete", "watch"];

/**
 * Runs three nodes with many keys under a mixed load: small puts, ranges, pages, transactions,
 * large deletes, watches, and a client that never reads its large responses. One follower is down
 * for the middle third of the run.
 */
export async function runCrowd(options: CrowdOptions): Promise<CrowdReport> {
  const { root, folder, keys, minutes, progress } = options;
  await mkdir(folder, { recursive: true });
  const network = await DirectNetwork.open(nodeCount);
  const problems: string[] = [];
  const cluster = new ChaosCluster({
    ...{ root, folder, nodeCount, network, electionTimeoutMs: 1_000 },
    onUnexpectedEnd: (problem) => problems.push(problem),
  });
  const addresses = cluster.nodes.map((node) => network.addressOf(node));
  const callers: CrowdLine[] = [];
  const start = (name: CrowdRole, onLine: (line: CrowdLine) => void): Site<CrowdLine> => {
    const setup: CrowdSiteOptions = { name, addresses, keys };
    return new Site({ network, host: OUTSIDE, script: site, options: setup, onLine });
  };
  try {
    await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
    progress(`writing ${keys} keys`);
    await fill(addresses, keys);
    const before = cluster.elections;
    progress(`running the load for ${minutes} minutes`);
    const stalled = await startStalledReader((onLine) => start("stall", onLine));
    const sites = busy.map((role) => start(role, (line) => callers.push(line)));
    await withFollowerDown(cluster, (minutes * 60_000) / 3);
    const elections = cluster.elections - before;
    stalled.signal("SIGKILL");
    for (const each of sites) {
      const problem = await each.stop(stopTimeoutMs);
      if (problem !== undefined) problems.push(problem);
    }
    return { elections, callers, problems };
  } finally {
    await cluster.killAll();
    await rm(folder, { recursive: true, force: true });
  }
}

async function fill(addresses: readonly string[], keys: number): Promise<void> {
  const client = await connect(addresses, { readyTimeoutMs: 60_000, timeoutMs: 60_000 });
  const value = new Uint8Array(valueBytes).fill(0x76);
  let next = 0;
  const write = async () => {
    while (next < keys) await client.put(keyAt(next++), value);
  };
  await Promise.all(Array.from({ length: putsAtOnce }, write));
  await client.close();
}

/** Starts the stalled reader, and freezes it once it has sent all its requests. */
async function startStalledReader(
  begin: (onLine: () => void) => Site<CrowdLine>,
): Promise<Site<CrowdLine>> {
  let stalled: Site<CrowdLine> | undefined;
  await new Promise<void>((resolve) => {
    stalled = begin(resolve);
  });
  stalled!.signal("SIGSTOP");
  return stalled!;
}

/** Runs three equal phases: all nodes up, one follower down, and that follower catching up. */
async function withFollowerDown(cluster: ChaosCluster, thirdMs: number): Promise<void> {
  await pause(thirdMs);
  const follower = cluster.nodes.find((node): node is Host => node !== cluster.leader)!;
  await cluster.kill(follower);
  await pause(thirdMs);
  await cluster.start(follower);
  await pause(thirdMs);
}
