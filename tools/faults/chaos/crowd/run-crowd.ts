import { mkdir, rm } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "@d-engine/client";
import { Prng } from "@d-engine/simulator";
import { ChaosCluster } from "../chaos-cluster.js";
import { Site } from "../clients/site.js";
import { DirectNetwork } from "../network/direct-network.js";
import { type Host, OUTSIDE } from "../network/host.js";
import { type CrowdLine, type CrowdRole, type CrowdSiteOptions, keyAt } from "./site-options.js";

export interface CrowdOptions {
  /** The root of the checkout; its packages and this tool must be built. */
  readonly root: string;
  /** For data and logs; removed at the end. */
  readonly folder: string;
  readonly keys: number;
  readonly minutes: number;
  readonly progress: (line: string) => void;
}

export interface CrowdReport {
  /** Elections from the moment on at which all keys were there. */
  readonly elections: number;
  readonly callers: readonly CrowdLine[];
  /** What went wrong with nodes or callers. */
  readonly problems: readonly string[];
}

const nodeCount = 3;
const valueBytes = 100;
const putsAtOnce = 500;
const stopTimeoutMs = 60_000;
const site = fileURLToPath(new URL("./site-main.js", import.meta.url));
const busy: readonly CrowdRole[] = ["put", "read", "delete", "watch"];

/**
 * Three nodes with many keys, under callers of every kind: small puts, ranges, pages, transactions, large
 * deletions, watches, one that asks for much and never reads the answers, and a follower that is
 * away for the middle third of the time.
 */
export async function runCrowd(options: CrowdOptions): Promise<CrowdReport> {
  const { root, folder, keys, minutes, progress } = options;
  await mkdir(folder, { recursive: true });
  const network = await DirectNetwork.open(nodeCount, new Prng(1));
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
    progress(`${minutes} minutes of calls`);
    const standing = await startStanding((onLine) => start("stand still", onLine));
    const sites = busy.map((role) => start(role, (line) => callers.push(line)));
    await withFollowerAway(cluster, (minutes * 60_000) / 3);
    const elections = cluster.elections - before;
    standing.signal("SIGKILL");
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

/** Resolves when the process has asked for everything, and stands still. */
async function startStanding(
  begin: (onLine: () => void) => Site<CrowdLine>,
): Promise<Site<CrowdLine>> {
  let standing: Site<CrowdLine> | undefined;
  await new Promise<void>((resolve) => {
    standing = begin(resolve);
  });
  standing!.signal("SIGSTOP");
  return standing!;
}

/** A third of the time with all, a third without a follower, a third while it catches up. */
async function withFollowerAway(cluster: ChaosCluster, thirdMs: number): Promise<void> {
  await pause(thirdMs);
  const follower = cluster.nodes.find((node): node is Host => node !== cluster.leader)!;
  await cluster.kill(follower);
  await pause(thirdMs);
  await cluster.start(follower);
  await pause(thirdMs);
}
