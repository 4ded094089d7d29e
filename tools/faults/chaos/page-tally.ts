import { freePorts, type NodeProcess } from "../../harness/index.ts";
import type { ChaosCluster } from "./chaos-cluster.ts";
import type { Host } from "./network/host.ts";

/** The metrics that show whether a run has exercised the page files. */
const samples = {
  checkpoints: /^d_engine_checkpoints_total\{.*outcome="made".* (\d+)$/m,
  cleanings: /^d_engine_page_cleanings_total\{.* (\d+)$/m,
  reads: /^d_engine_page_reads_total\{.* (\d+)$/m,
} as const;

type Sampled = Record<keyof typeof samples, number>;

export interface PageCounts extends Sampled {
  /** Kills that were sent when a node began a page file. */
  killsInCheckpoint: number;
}

const everyMs = 1_000;

/** Adds up the nodes' metrics over all their incarnations. What precedes a kill may be missed. */
export class PageTally {
  readonly counts: PageCounts = { checkpoints: 0, cleanings: 0, reads: 0, killsInCheckpoint: 0 };
  #ports: readonly number[] = [];
  readonly #seen = new WeakMap<NodeProcess, Sampled>();

  /** Makes the nodes on this many hosts serve their metrics. */
  async listen(hosts: number): Promise<void> {
    this.#ports = await freePorts(hosts);
  }

  argsOf(node: Host): readonly string[] {
    const port = this.#ports[node - 1];
    return port === undefined ? [] : ["--admin-listen", `127.0.0.1:${port}`];
  }

  /** Samples the running nodes until the result is disposed. */
  follow(cluster: ChaosCluster): Disposable {
    const timer = setInterval(() => {
      for (const [at, port] of this.#ports.entries()) {
        const process = cluster.process(at + 1);
        if (process !== undefined) void this.#sample(process, port);
      }
    }, everyMs);
    return { [Symbol.dispose]: () => clearInterval(timer) };
  }

  async #sample(process: NodeProcess, port: number): Promise<void> {
    const signal = AbortSignal.timeout(everyMs);
    const text = await fetch(`http://127.0.0.1:${port}/metrics`, { signal })
      .then((response) => response.text())
      .catch(() => ""); // the node is starting, paused or killed
    const seen = this.#seen.get(process) ?? { checkpoints: 0, cleanings: 0, reads: 0 };
    this.#seen.set(process, seen);
    for (const name of Object.keys(samples) as (keyof Sampled)[]) {
      const value = Math.max(seen[name], Number(samples[name].exec(text)?.[1] ?? 0));
      this.counts[name] += value - seen[name];
      seen[name] = value;
    }
  }
}
