import { mkdir, rm } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "d-engine/client";
import { Prng } from "../../../harness/index.ts";
import { ChaosCluster } from "../chaos-cluster.ts";
import { WriteLoad } from "../clients/write-load.ts";
import { DirectNetwork } from "../network/direct-network.ts";
import type { Host } from "../network/host.ts";
import { type Distribution, distributionOf } from "./statistics.ts";

export interface FailoverOptions {
  readonly root: string;
  readonly folder: string;
  /** The number of failovers. */
  readonly times: number;
  /** `kill` sends SIGKILL; `stop` sends SIGTERM for a clean shutdown. */
  readonly how: "kill" | "stop";
  readonly electionTimeoutMs: number;
  readonly clients: number;
  readonly writersPerClient: number;
  readonly seed: number;
  readonly progress: (line: string) => void;
}

export interface FailoverReport {
  readonly how: "kill" | "stop";
  readonly seed: number;
  readonly electionTimeoutMs: number;
  readonly acknowledged: number;
  /** Writes that failed despite the client's own retries. */
  readonly failed: number;
  /** `failed` divided by the number of failovers. */
  readonly failedPerTime: number;
  /**
   * For `kill`, milliseconds from the kill until a write issued after it is acknowledged. For
   * `stop`, the longest gap between acknowledgments after the signal.
   */
  readonly outageMs: Distribution;
  /** `outageMs` in election timeouts. */
  readonly outage: Distribution;
  /** Each individual outage, in election timeouts. */
  readonly outages: readonly number[];
  /** Milliseconds from the kill or signal to the election of the next leader. */
  readonly electedMs: Distribution;
  readonly violations: readonly string[];
}

const thinkMs = 5;
const calmMs = { from: 300, to: 1_300 } as const;
const outageMsMax = 60_000;
/** Outages longer than this many election timeouts are logged individually. */
const slow = 2;
const readyTimeoutMs = 60_000;

/** Repeatedly stops the leader under load, and measures how long writes are unavailable. */
export async function runFailover(options: FailoverOptions): Promise<FailoverReport> {
  await mkdir(options.folder, { recursive: true });
  const run = new FailoverRun(options);
  const report = await run.run();
  if (report.violations.length === 0) await rm(options.folder, { recursive: true, force: true });
  return report;
}

class FailoverRun {
  readonly #options: FailoverOptions;
  readonly #random: Prng;
  readonly #violations: string[] = [];
  readonly #outages: number[] = [];
  readonly #elections: number[] = [];

  constructor(options: FailoverOptions) {
    this.#options = options;
    this.#random = new Prng(options.seed);
  }

  async run(): Promise<FailoverReport> {
    const { root, folder, electionTimeoutMs, clients, writersPerClient } = this.#options;
    const network = await DirectNetwork.open(3);
    const cluster = new ChaosCluster({
      root,
      folder,
      nodeCount: 3,
      network,
      electionTimeoutMs,
      onUnexpectedEnd: (problem) => this.#violations.push(problem),
    });
    const loads: WriteLoad[] = [];
    try {
      await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
      await Promise.all(cluster.nodes.map((node) => cluster.process(node)?.ready(readyTimeoutMs)));
      const endpoints = cluster.nodes.map((node) => network.addressOf(node));
      for (let client = 0; client < clients; client++) {
        loads.push(new WriteLoad(`client-${client}`, await connect(endpoints), thinkMs));
      }
      for (const load of loads) load.start(writersPerClient);
      await this.#runFailovers(cluster, loads);
      for (const load of loads) await load.stop();
      for (const load of loads) this.#violations.push(...(await load.findLost()));
    } catch (error) {
      this.#violations.push(error instanceof Error ? error.message : String(error));
    } finally {
      await cluster.killAll();
      await Promise.all(loads.map((load) => load[Symbol.asyncDispose]()));
    }
    return this.#report(loads);
  }

  async #runFailovers(cluster: ChaosCluster, loads: readonly WriteLoad[]): Promise<void> {
    const { times, progress, electionTimeoutMs } = this.#options;
    for (let time = 1; time <= times && this.#violations.length === 0; time++) {
      await this.#waitUntilStable(cluster);
      const leader = cluster.leader;
      if (leader === undefined) throw new Error("the cluster has no leader");
      const outageMs = await this.#stopLeader(cluster, leader, loads);
      this.#outages.push(outageMs);
      if (outageMs > slow * electionTimeoutMs) {
        const electedMs = Math.round(this.#elections.at(-1) ?? 0);
        progress(
          `failover ${time}: new leader after ${electedMs} ms, first write after ${outageMs | 0} ms`,
        );
      }
      if (time % 10 === 0 || time === times) {
        const { median, p99, max } = distributionOf(this.#outages);
        const shown = [median, p99, max].map((ms) => (ms / electionTimeoutMs).toFixed(2));
        progress(`${time} of ${times}: median ${shown[0]}, p99 ${shown[1]}, max ${shown[2]}`);
      }
    }
  }

  /** Waits until all three nodes are serving, then waits for a random delay. */
  async #waitUntilStable(cluster: ChaosCluster): Promise<void> {
    for (const node of cluster.nodes) {
      await cluster.start(node);
      await cluster.process(node)?.waitForEvent("ready", readyTimeoutMs);
    }
    await pause(this.#random.uniform(calmMs.from, calmMs.to));
  }

  async #stopLeader(
    cluster: ChaosCluster,
    leader: Host,
    loads: readonly WriteLoad[],
  ): Promise<number> {
    const startedMs = performance.now();
    const elected = cluster.nextLeader(outageMsMax).then((next) => {
      if (next !== undefined) this.#elections.push(performance.now() - startedMs);
    });
    const outage =
      this.#options.how === "kill"
        ? this.#untilServed(startedMs, loads)
        : this.#longestGap(startedMs, loads, elected);
    if (this.#options.how === "kill") await cluster.kill(leader);
    else await cluster.closeGracefully(leader);
    return await outage;
  }

  /** Measures the time until a write issued after `startedMs` is acknowledged. */
  #untilServed(startedMs: number, loads: readonly WriteLoad[]): Promise<number> {
    return new Promise((resolve, reject) => {
      const late = setTimeout(
        () => reject(new Error(`no write was acknowledged within ${outageMsMax} ms`)),
        outageMsMax,
      );
      for (const load of loads) {
        load.onAcknowledged = ({ calledMs, returnedMs }) => {
          if (calledMs < startedMs) return;
          clearTimeout(late);
          resolve(returnedMs - startedMs);
        };
      }
    });
  }

  /** Measures the longest gap between acknowledgments until shortly after the next election. */
  async #longestGap(
    startedMs: number,
    loads: readonly WriteLoad[],
    elected: Promise<void>,
  ): Promise<number> {
    let lastMs = startedMs;
    let longestMs = 0;
    for (const load of loads) {
      load.onAcknowledged = ({ returnedMs }) => {
        longestMs = Math.max(longestMs, returnedMs - lastMs);
        lastMs = returnedMs;
      };
    }
    await elected;
    await pause(this.#options.electionTimeoutMs);
    return Math.max(longestMs, performance.now() - lastMs);
  }

  #report(loads: readonly WriteLoad[]): FailoverReport {
    const { how, seed, electionTimeoutMs } = this.#options;
    const failures = loads.flatMap((load) => load.failures);
    for (const line of new Set(failures.map((failure) => failure.replace(/\d{4,}/g, "…")))) {
      this.#options.progress(`client error: ${line}`);
    }
    const outages = this.#outages.map((ms) => ms / electionTimeoutMs);
    return {
      how,
      seed,
      electionTimeoutMs,
      acknowledged: loads.reduce((sum, load) => sum + load.acknowledged, 0),
      failed: failures.length,
      failedPerTime: failures.length / Math.max(1, this.#outages.length),
      outageMs: distributionOf(this.#outages),
      outage: distributionOf(outages),
      outages,
      electedMs: distributionOf(this.#elections),
      violations: this.#violations,
    };
  }
}
