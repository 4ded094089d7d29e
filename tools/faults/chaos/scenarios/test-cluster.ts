import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Prng, until } from "../../../harness/index.ts";
import { ChaosCluster } from "../chaos-cluster.ts";
import { JudgedLoad } from "../clients/judged-load.ts";
import type { Host } from "../network/host.ts";
import { ProxyNetwork } from "../network/proxy-network.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");

/** A cluster of node processes with a breakable network, for use in one test. */
export class TestCluster implements AsyncDisposable {
  readonly network: ProxyNetwork;
  readonly cluster: ChaosCluster;
  readonly electionTimeoutMs: number;
  /** Process exits that the test did not request. */
  readonly unexpected: string[] = [];
  readonly #folder: string;

  private constructor(network: ProxyNetwork, nodeCount: number, electionTimeoutMs: number) {
    this.network = network;
    this.electionTimeoutMs = electionTimeoutMs;
    this.#folder = mkdtempSync(join(tmpdir(), "d-engine-scenario-"));
    this.cluster = new ChaosCluster({
      root,
      folder: this.#folder,
      nodeCount,
      network,
      electionTimeoutMs,
      onUnexpectedEnd: (problem) => this.unexpected.push(problem),
    });
  }

  /** Starts all nodes and waits until each knows a leader. */
  static async start(nodeCount = 3, electionTimeoutMs = 1000): Promise<TestCluster> {
    const network = await ProxyNetwork.open(nodeCount);
    const started = new TestCluster(network, nodeCount, electionTimeoutMs);
    try {
      await Promise.all(started.cluster.nodes.map((node) => started.cluster.start(node)));
      for (const node of started.cluster.nodes) {
        await started.cluster.process(node)!.waitForEvent("ready", 60_000);
      }
      return started;
    } catch (error) {
      await started[Symbol.asyncDispose]();
      throw error;
    }
  }

  get leader(): Host {
    const { leader } = this.cluster;
    if (leader === undefined) throw new Error("the cluster has no leader");
    return leader;
  }

  get followers(): readonly Host[] {
    return this.cluster.nodes.filter((node) => node !== this.leader);
  }

  addresses(nodes: readonly Host[] = this.cluster.nodes): string[] {
    return nodes.map((node) => this.network.addressOf(node));
  }

  /** Starts clients on every host and records their history for checking. */
  judgedLoad(): JudgedLoad {
    const load = new JudgedLoad({
      cluster: this.cluster,
      network: this.network,
      historyFile: join(this.#folder, "history.jsonl"),
      random: new Prng(Date.now()),
      startNs: process.hrtime.bigint(),
      thinkMsMax: 40,
      electionTimeoutMs: this.electionTimeoutMs,
      keyEpochsMax: Number.MAX_SAFE_INTEGER,
      sabotage: false,
    });
    load.start();
    return load;
  }

  /** Partitions two groups of nodes from each other. Outside clients can still reach both. */
  async cutBetween(some: readonly Host[], others: readonly Host[]): Promise<void> {
    for (const one of some) {
      for (const other of others) {
        await this.network.block(one, other);
        await this.network.block(other, one);
      }
    }
  }

  async heal(): Promise<void> {
    for (const one of this.cluster.nodes) {
      for (const other of this.cluster.nodes) await this.network.unblock(one, other);
    }
  }

  /** The recent output of all running nodes. */
  get output(): string {
    return this.cluster.nodes
      .map((node) => `node ${node}:\n${this.cluster.process(node)?.output ?? "not running"}`)
      .join("\n");
  }

  /** Polls until `condition` holds, or rejects on timeout. */
  async until(what: string, condition: () => boolean, timeoutMs = 30_000): Promise<void> {
    await until(what, condition, timeoutMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.killAll();
    await this.network.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
