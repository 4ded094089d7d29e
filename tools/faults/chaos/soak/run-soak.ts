import { createWriteStream, type WriteStream } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { cpus } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Prng, until } from "../../../harness/index.ts";
import { ChaosCluster } from "../chaos-cluster.ts";
import { JudgedLoad } from "../clients/judged-load.ts";
import { Site } from "../clients/site.ts";
import { CoordinationRun } from "../coordination/coordination-run.ts";
import { MEASURED_ENVIRONMENT } from "../leaks/read-usage.ts";
import { type Host, OUTSIDE } from "../network/host.ts";
import type { Network } from "../network/network.ts";
import { ProxyNetwork } from "../network/proxy-network.ts";
import { preload } from "../preload.ts";
import { diskBytes } from "./disk-bytes.ts";
import { injectFaults } from "./fault-plan.ts";
import { type LoadOptions, loadPrefix } from "./load-options.ts";
import { soakNodeArgs } from "./node-settings.ts";
import type { FoundLine, LoadLine, NodeReading, SoakLine } from "./soak-lines.ts";

export interface SoakOptions {
  /** The root of a checkout in which the packages and this tool are built. */
  readonly root: string;
  /** Holds data directories, logs and the history. Removed if the run passes. */
  readonly folder: string;
  /** The file that receives the record, as JSON lines. */
  readonly record: string;
  readonly minutes: number;
  readonly seed: number;
  readonly electionTimeoutMs: number;
  /** The fraction of the cluster's capacity to offer. */
  readonly share: number;
  /** An optional cap on calls per second. */
  readonly perSecondMax: number | undefined;
  readonly calibrateMs: number;
  readonly everyMs: number;
  readonly calmMs: number;
  /** Also runs locks, leases and watches. */
  readonly coordination: boolean;
  readonly progress: (line: string) => void;
}

const nodeCount = 3;
const mortal: Host = 1;
/** Slow enough that an hour's history can be kept and checked. */
const thinkMsMax = 600;
/** The clients whose history is checked reuse their keys after ten minutes. */
const keyEpochsMax = 30;
const siteStopTimeoutMs = 120_000;
const settledMs = 3_000;
const probe = new URL("./node-probe.ts", import.meta.url);

/** Runs a cluster under load for the requested time, and returns the record. */
export async function runSoak(options: SoakOptions): Promise<readonly SoakLine[]> {
  await mkdir(options.folder, { recursive: true });
  const lines = await new SoakRun(options).run();
  if (!lines.some(({ kind }) => kind === "found")) {
    await rm(options.folder, { recursive: true, force: true });
  } else options.progress(`data, logs and history are kept in ${options.folder}`);
  return lines;
}

class SoakRun {
  readonly #options: SoakOptions;
  readonly #random: Prng;
  readonly #startNs = process.hrtime.bigint();
  readonly #lines: SoakLine[] = [];
  readonly #file: WriteStream;

  constructor(options: SoakOptions) {
    this.#options = options;
    this.#random = new Prng(options.seed);
    this.#file = createWriteStream(options.record);
  }

  async run(): Promise<readonly SoakLine[]> {
    const { root, folder, electionTimeoutMs, everyMs } = this.#options;
    const network = await ProxyNetwork.open(nodeCount);
    const cluster: ChaosCluster = new ChaosCluster({
      root,
      folder,
      nodeCount,
      network,
      electionTimeoutMs,
      nodeArgs: soakNodeArgs,
      env: { ...process.env, ...MEASURED_ENVIRONMENT },
      execArgs: ["--expose-gc", ...preload(probe, { everyMs })],
      onEvent: (node, { event, ...reading }) => {
        if (event === "probe") void this.#read(cluster, node, reading as unknown as NodeReading);
      },
      onUnexpectedEnd: (problem) => this.#found(problem),
    });
    this.#begin(cluster);
    try {
      await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
      await this.#work(cluster, network);
    } catch (error) {
      this.#found(error instanceof Error ? error.message : String(error));
    } finally {
      await cluster.killAll();
      await network.close();
      await new Promise<void>((resolve) => this.#file.end(resolve));
    }
    return this.#lines;
  }

  /** Starts all clients, injects faults for the requested time, then checks the results. */
  async #work(cluster: ChaosCluster, network: Network): Promise<void> {
    const { electionTimeoutMs, folder } = this.#options;
    const shared = { cluster, network, startNs: this.#startNs };
    const coordination = this.#options.coordination
      ? new CoordinationRun({
          ...shared,
          random: this.#random.split("coordination"),
          note: (text) => this.#note(text),
          watchedBelow: loadPrefix,
          hosts: [OUTSIDE, mortal],
        })
      : undefined;
    await using judged = new JudgedLoad({
      ...shared,
      historyFile: join(folder, "history.jsonl"),
      random: this.#random.split("clients"),
      thinkMsMax,
      electionTimeoutMs,
      keyEpochsMax,
      sabotage: false,
    });
    judged.start();
    const load = this.#startLoad(cluster, network);
    try {
      await until("the load to start", () => this.#lines.some(({ kind }) => kind === "load"));
      await this.#faults(cluster, network);
      await pause(settledMs);
    } finally {
      this.#found(await load.stop(siteStopTimeoutMs));
      for (const problem of await judged.stop()) this.#found(problem);
      for (const problem of (await coordination?.stop()) ?? []) this.#found(problem);
    }
    for (const problem of (await coordination?.verify()) ?? []) this.#found(problem);
    for (const problem of await judged.verify()) this.#found(problem);
    this.#add({
      kind: "end",
      atS: this.#nowS(),
      elections: cluster.elections,
      judged: judged.history.operations.length,
      coordination: coordination?.counts,
    });
  }

  async #faults(cluster: ChaosCluster, network: Network): Promise<void> {
    const { minutes, electionTimeoutMs, calmMs } = this.#options;
    await injectFaults(
      {
        cluster,
        network,
        random: this.#random.split("faults"),
        electionTimeoutMs,
        mortal,
        calmMs,
        nowS: () => this.#nowS(),
        onFault: (fault) => this.#add(fault),
        note: (text) => this.#note(text),
      },
      AbortSignal.timeout(minutes * 60_000),
    );
  }

  #startLoad(cluster: ChaosCluster, network: Network): Site<LoadLine | FoundLine> {
    const { calibrateMs, share, perSecondMax, everyMs } = this.#options;
    const options: LoadOptions = {
      name: "load",
      endpoints: cluster.nodes.map((node) => network.addressOf(node)),
      seed: this.#random.uint32(),
      startNs: String(this.#startNs),
      calibrateMs,
      share,
      perSecondMax,
      everyMs,
    };
    const script = fileURLToPath(new URL("./load-main.ts", import.meta.url));
    return new Site({ network, host: 0, script, options, onLine: (line) => this.#add(line) });
  }

  async #read(cluster: ChaosCluster, node: Host, reading: NodeReading): Promise<void> {
    const atS = this.#nowS();
    const life = cluster.lives.filter((life) => life.node === node).length;
    const leads = cluster.leader === node;
    const bytes = await diskBytes(cluster.dataDir(node));
    this.#add({ kind: "node", atS, node, life, leads, diskBytes: bytes, ...reading });
  }

  #begin(cluster: ChaosCluster): void {
    const { seed, minutes } = this.#options;
    this.#add({
      kind: "run",
      seed,
      startedAt: new Date().toISOString(),
      minutes,
      machine: `${cpus().length} × ${cpus()[0]?.model ?? "unknown"}, Node.js ${process.version}`,
      nodeArgs: soakNodeArgs,
      spared: cluster.nodes.filter((node) => node !== mortal),
    });
  }

  #found(problem: string | undefined): void {
    if (problem === undefined) return;
    this.#note(`FOUND: ${problem}`);
    this.#add({ kind: "found", atS: this.#nowS(), problem });
  }

  #add(line: SoakLine): void {
    // A sample may still be in flight when the nodes are killed at the end.
    if (this.#file.writableEnded) return;
    this.#lines.push(line);
    this.#file.write(`${JSON.stringify(line)}\n`);
  }

  #nowS(): number {
    return Number(process.hrtime.bigint() - this.#startNs) / 1e9;
  }

  #note(text: string): void {
    this.#options.progress(`[${this.#nowS().toFixed(1).padStart(7)} s] ${text}`);
  }
}
