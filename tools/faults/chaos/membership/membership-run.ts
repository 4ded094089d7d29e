import { isDeepStrictEqual } from "node:util";
import { connectAdmin } from "d-engine/client";
import { runBallast } from "./ballast.ts";
import { runCompactions } from "./compactions.ts";
import { MemberDriver, type MemberDriverOptions } from "./member-driver.ts";
import { changesOf, type MembershipCounts } from "./membership-counts.ts";
import type { SnapshotCounts } from "./snapshot-tally.ts";

/** Records a shortfall if the run's count of something is below the required minimum. */
export type Demand = (what: string, have: number, need: number) => void;

/**
 * A node is only sometimes down long enough to need a snapshot, so only one snapshot install per
 * 2.5 minutes is required. The short CI run therefore requires none; in CI, the simulator and
 * membership tests cover installs.
 */
const leastPerMinute = { changes: 3, purges: 5, installed: 0.4 } as const;
const askTimeoutMs = 10_000;

/** Runs membership changes, log-growing writes and compactions for the length of a run. */
export class MembershipRun {
  readonly #options: MemberDriverOptions;
  readonly #driver: MemberDriver;
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>;

  constructor(options: MemberDriverOptions) {
    this.#options = options;
    this.#driver = new MemberDriver(options);
    const { cluster, network, nodesMax } = options;
    const hosts = Array.from({ length: nodesMax }, (_, at) => at + 1);
    const ballast = runBallast(
      hosts.map((host) => network.addressOf(host)),
      this.#stop.signal,
    );
    const changes = this.#driver.run(this.#stop.signal).catch((error: unknown) => {
      options.found(
        `membership change failed: ${error instanceof Error ? error.message : String(error)}`,
      );
    });
    const endpoints = () => cluster.nodes.map((node) => network.addressOf(node));
    this.#running = Promise.all([ballast, changes, runCompactions(endpoints, this.#stop.signal)]);
  }

  get counts(): Readonly<MembershipCounts> {
    return this.#driver.counts;
  }

  /** Stops after the current change has finished. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  /** Checks that every node reports the expected membership. */
  async verify(): Promise<string[]> {
    const { cluster, network } = this.#options;
    const { members, version } = await this.#driver.members();
    const expected = cluster.nodes;
    const ids = members.map(({ id }) => id as number).sort((a, b) => a - b);
    if (!isDeepStrictEqual(ids, expected)) return [`members are ${ids}, expected ${expected}`];
    const standing = members.map(({ id, address, status }) => ({ id, address, status }));
    const problems: string[] = [];
    for (const node of expected) {
      await using admin = connectAdmin([network.addressOf(node)], { timeoutMs: askTimeoutMs });
      const view = await admin.members();
      const reported = view.members.map(({ id, address, status }) => ({ id, address, status }));
      if (view.version === version && isDeepStrictEqual(reported, standing)) continue;
      problems.push(`node ${node} reports ${JSON.stringify(reported)}, version ${view.version}`);
    }
    return problems;
  }

  /** Requires a minimum of changes and snapshots, because an idle run proves nothing. */
  demand(demand: Demand, snapshots: Readonly<SnapshotCounts>, seconds: number): void {
    const { counts } = this;
    const least = (perMinute: number): number => Math.floor((perMinute * seconds) / 60);
    demand("membership changes", changesOf(counts), least(leastPerMinute.changes));
    // A snapshot is taken only for a transfer, and may serve several.
    demand("snapshots taken", snapshots.made, Math.min(1, least(leastPerMinute.installed)));
    demand("log purges", snapshots.purges, least(leastPerMinute.purges));
    demand("snapshots installed", snapshots.installed, least(leastPerMinute.installed));
    demand("removed nodes that exited on their own", counts.stoppedByThemselves, 1);
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#running;
    await this.#driver.close();
  }
}
