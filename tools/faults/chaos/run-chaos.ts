import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Prng } from "../../harness/index.ts";
import { ChaosCluster } from "./chaos-cluster.ts";
import { JudgedLoad } from "./clients/judged-load.ts";
import type { RecordedOperation } from "./clients/recorded-operation.ts";
import { type CoordinationCounts, CoordinationRun } from "./coordination/coordination-run.ts";
import { type EtcdCounts, EtcdRun } from "./etcd/etcd-run.ts";
import {
  FAULT_NAMES,
  FAULTS,
  FaultDeck,
  type FaultName,
  possibleFaults,
} from "./faults/fault-deck.ts";
import type { HistoryRecorder } from "./history-recorder.ts";
import type { MembershipCounts } from "./membership/membership-counts.ts";
import { type Demand, MembershipRun } from "./membership/membership-run.ts";
import { smallLogArgs } from "./membership/node-settings.ts";
import { type SnapshotCounts, SnapshotTally } from "./membership/snapshot-tally.ts";
import type { Network } from "./network/network.ts";
import { openNetwork } from "./network/open-network.ts";
import { smallCacheArgs } from "./page-files.ts";
import { type PageCounts, PageTally } from "./page-tally.ts";
import { Turns } from "./turns.ts";

export interface ChaosOptions {
  /** The root of a checkout in which the packages and this tool are built. */
  readonly root: string;
  /** Holds data directories and logs. Removed if the run passes. */
  readonly folder: string;
  /** The history file. Defaults to one in `folder`. */
  readonly history: string | undefined;
  /** The minimum duration of fault injection. Every fault class runs at least once regardless. */
  readonly minutes: number;
  readonly nodes: number;
  /** Also adds and removes nodes, with logs so short that snapshots are installed often. */
  readonly membership: boolean;
  /** The maximum cluster size during membership changes. */
  readonly nodesMax: number;
  /** Also runs locks, leases and watches, in processes that are occasionally frozen. */
  readonly coordination: boolean;
  /** Also runs etcd clients against all members. */
  readonly etcd: boolean;
  readonly seed: number;
  readonly network: Network["kind"];
  readonly electionTimeoutMs: number;
  /** The fault classes to draw from. Defaults to all that the network supports. */
  readonly faults?: readonly FaultName[];
  /** Makes clients record wrong results, which the run must detect. */
  readonly sabotage: boolean;
  readonly progress: (line: string) => void;
}

export interface ChaosReport {
  readonly seed: number;
  readonly nodes: number;
  readonly network: Network["kind"];
  readonly seconds: number;
  readonly answered: number;
  readonly writes: number;
  readonly reads: number;
  readonly unknown: number;
  readonly refused: number;
  readonly elections: number;
  /** How many times each fault class took effect. */
  readonly faults: Readonly<Record<FaultName, number>>;
  /** Membership change counts, if enabled. */
  readonly membership: Readonly<MembershipCounts> | undefined;
  readonly snapshots: Readonly<SnapshotCounts>;
  /** The work on page files. Nodes in network namespaces report none. */
  readonly pages: Readonly<PageCounts>;
  /** Lock, lease and watch counts, if enabled. */
  readonly coordination: CoordinationCounts | undefined;
  /** etcd client counts, if enabled. */
  readonly etcd: EtcdCounts | undefined;
  /** Counts by operation and outcome. */
  readonly operations: Readonly<Record<string, number>>;
  /** Broken guarantees, and coverage targets that the run missed. */
  readonly violations: readonly string[];
}

const thinkMsMax = 40;
/** The probability that two faults overlap. */
const overlapShare = 0.3;
const calmMs = 3_000;
/**
 * To reach its coverage targets, a run may be extended by this many times its length. Seven nodes
 * and their clients complete only ten operations a second on two slow cores.
 */
const overtimeFactor = 3;
const shortOvertimeMs = 90_000;
/** How long overtime waits between faults, while the run has too few operations. */
const catchUp = { operations: 200, msMax: 8_000 };
/** The same after the last fault. How many operations fit into the overtime depends on the machine. */
const lastCatchUp = { operations: Number.POSITIVE_INFINITY, msMax: 45_000 };
const answeredPerSecondMin = 20;
const writesPerSecondMin = 5;
/** These hold with membership changes, whose logs are short. */
const pagesPerMinuteMin = { checkpoints: 5, reads: 50, cleanings: 1 } as const;

/**
 * Runs a cluster of real processes under load, injects faults in an order drawn from the seed, and
 * checks the clients' history.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  await mkdir(options.folder, { recursive: true });
  const run = new ChaosRun(options);
  const report = await run.run();
  if (report.violations.length === 0) await rm(options.folder, { recursive: true, force: true });
  else options.progress(`data, logs and history are kept in ${options.folder}`);
  return report;
}

class ChaosRun {
  readonly #options: ChaosOptions;
  readonly #random: Prng;
  readonly #startNs = process.hrtime.bigint();
  readonly #violations: string[] = [];
  readonly #hits: Record<FaultName, number>;
  readonly #turns = new Turns();
  readonly #snapshots = new SnapshotTally();
  readonly #pages = new PageTally();
  #membership: MembershipRun | undefined;
  #coordination: CoordinationRun | undefined;
  #etcd: EtcdRun | undefined;
  /**
   * The run's length when overtime began. Coverage targets are based on it, so that a slow machine
   * can catch up.
   */
  #dueSeconds: number | undefined;
  #rounds = 0;

  constructor(options: ChaosOptions) {
    this.#options = options;
    this.#random = new Prng(options.seed);
    const zeros = FAULT_NAMES.map((name) => [name, 0] as const);
    this.#hits = Object.fromEntries(zeros) as Record<FaultName, number>;
  }

  async run(): Promise<ChaosReport> {
    const { root, folder, nodes, nodesMax, membership, electionTimeoutMs } = this.#options;
    const network = await openNetwork(
      this.#options.network,
      membership ? nodesMax : nodes,
      this.#random.split("network"),
    );
    if (network.kind === "proxy") await this.#pages.listen(membership ? nodesMax : nodes);
    const cluster = new ChaosCluster({
      root,
      folder,
      nodeCount: nodes,
      network,
      electionTimeoutMs,
      nodeArgs: this.#nodeArgs,
      argsOf: (node) => this.#pages.argsOf(node),
      onLog: (message) => this.#snapshots.onLog(message),
      onUnexpectedEnd: (problem) => this.#violations.push(problem),
    });
    using _sampling = this.#pages.follow(cluster);
    await using load = new JudgedLoad({
      cluster,
      network,
      historyFile: this.#options.history ?? join(folder, "history.jsonl"),
      random: this.#random.split("clients"),
      startNs: this.#startNs,
      thinkMsMax,
      electionTimeoutMs,
      keyEpochsMax: Number.MAX_SAFE_INTEGER,
      sabotage: this.#options.sabotage,
    });
    const { history } = load;
    try {
      await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
      await this.#load(cluster, network, load);
      await this.#verify(network, load);
    } catch (error) {
      this.#violations.push(error instanceof Error ? error.message : String(error));
    } finally {
      await this.#membership?.close();
      await cluster.killAll();
      await network.close();
    }
    return this.#report(cluster, history);
  }

  get #nodeArgs(): string[] {
    const { membership, etcd } = this.#options;
    return [
      ...smallCacheArgs,
      ...(membership ? smallLogArgs : []),
      ...(etcd ? ["--etcd", "true"] : []),
    ];
  }

  /** Runs clients throughout, with faults at first and a quiet period at the end. */
  async #load(cluster: ChaosCluster, network: Network, load: JudgedLoad): Promise<void> {
    const { history } = load;
    load.start();
    this.#coordination = this.#startCoordination(cluster, network);
    this.#etcd = this.#startEtcd(cluster, network, history);
    try {
      this.#membership = this.#startMembership(cluster, network);
      try {
        await this.#faults(cluster, network, history);
      } finally {
        await this.#membership?.stop();
      }
      this.#note("all faults are healed; the load continues briefly");
      const before = history.operations.length;
      await pause(calmMs);
      const after = history.operations.slice(before);
      if (!after.some(({ op, status }) => op === "put" && status === "ok")) {
        this.#violations.push(`no write was acknowledged in ${calmMs} ms without faults`);
      }
    } finally {
      this.#violations.push(...(await load.stop()));
      this.#violations.push(...((await this.#coordination?.stop()) ?? []));
      this.#violations.push(...((await this.#etcd?.stop()) ?? []));
    }
  }

  #startEtcd(
    cluster: ChaosCluster,
    network: Network,
    history: HistoryRecorder,
  ): EtcdRun | undefined {
    const { etcd, electionTimeoutMs } = this.#options;
    if (!etcd) return undefined;
    const random = this.#random.split("etcd");
    const record = (operation: RecordedOperation): void => history.record(operation);
    const startNs = this.#startNs;
    return new EtcdRun({ cluster, network, random, startNs, electionTimeoutMs, record });
  }

  #startCoordination(cluster: ChaosCluster, network: Network): CoordinationRun | undefined {
    if (!this.#options.coordination) return undefined;
    return new CoordinationRun({
      cluster,
      network,
      random: this.#random.split("coordination"),
      startNs: this.#startNs,
      note: (text) => this.#note(`coordination: ${text}`),
    });
  }

  #startMembership(cluster: ChaosCluster, network: Network): MembershipRun | undefined {
    const { membership, nodesMax, electionTimeoutMs } = this.#options;
    if (!membership) return undefined;
    return new MembershipRun({
      cluster,
      network,
      nodesMax,
      random: this.#random.split("membership"),
      turns: this.#turns,
      electionTimeoutMs,
      note: (text) => this.#note(`members: ${text}`),
      found: (problem) => this.#violations.push(problem),
    });
  }

  /**
   * Injects faults for the requested time, then for a limited overtime to meet coverage targets.
   */
  async #faults(cluster: ChaosCluster, network: Network, history: HistoryRecorder): Promise<void> {
    const { minutes, membership, electionTimeoutMs } = this.#options;
    const random = this.#random.split("faults");
    const deck = new FaultDeck(this.#classes(network), random.split("deck"));
    const onKillInCheckpoint = membership
      ? () => void this.#pages.counts.killsInCheckpoint++
      : undefined;
    const inject = async (name: FaultName): Promise<void> => {
      const note = (text: string) => this.#note(`${name}: ${text}`);
      const own = random.split(name);
      if (
        await FAULTS[name]({
          cluster,
          network,
          random: own,
          electionTimeoutMs,
          note,
          onKillInCheckpoint,
        })
      ) {
        this.#hits[name] += 1;
      }
    };
    const untilMs = performance.now() + minutes * 60_000;
    let lastMs: number | undefined;
    while (this.#violations.length === 0) {
      this.#rounds = deck.rounds;
      const nowMs = performance.now();
      if (nowMs >= untilMs && deck.rounds > 0) {
        lastMs ??= nowMs + Math.max(shortOvertimeMs, overtimeFactor * minutes * 60_000);
        this.#dueSeconds ??= this.#seconds;
        if (this.#shortfalls(network, history).length === 0) return;
        if (nowMs >= lastMs) return await this.#letClientsCatchUp(history, lastCatchUp);
      }
      const missed =
        lastMs === undefined ? undefined : deck.names.find((name) => this.#isMissed(name));
      const overlaps = missed === undefined && random.chance(overlapShare);
      const drawn = overlaps ? [deck.draw(), deck.draw()] : [missed ?? deck.draw()];
      await this.#turns.alone(async () => {
        await allEnded(drawn.map(inject));
        await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
      });
      await pause(random.uniform(0, 2.5 * electionTimeoutMs));
      if (lastMs !== undefined) await this.#letClientsCatchUp(history, catchUp);
    }
  }

  /** On a slow machine, the cluster is hardly back before the next fault, and overtime would add few operations. */
  async #letClientsCatchUp(history: HistoryRecorder, limits: typeof catchUp): Promise<void> {
    const answered = () => history.count(({ status }) => status === "ok");
    const goal = Math.min(answered() + limits.operations, this.#dueSeconds! * answeredPerSecondMin);
    const untilMs = performance.now() + limits.msMax;
    while (answered() < goal && performance.now() < untilMs) await pause(100);
  }

  #isMissed(name: FaultName): boolean {
    const isAimed = name === "kill one" && this.#options.membership;
    return this.#hits[name] === 0 || (isAimed && this.#pages.counts.killsInCheckpoint === 0);
  }

  #demandPages(demand: Demand, network: Network, seconds: number): void {
    const { counts } = this.#pages;
    if (this.#classes(network).includes("kill one"))
      demand("kills during a checkpoint", counts.killsInCheckpoint, 1);
    if (network.kind !== "proxy") return;
    const least = (perMinute: number): number => Math.floor((perMinute * seconds) / 60);
    demand("checkpoints", counts.checkpoints, least(pagesPerMinuteMin.checkpoints));
    demand("page reads", counts.reads, least(pagesPerMinuteMin.reads));
    demand("cleanings", counts.cleanings, least(pagesPerMinuteMin.cleanings));
  }

  async #verify(network: Network, load: JudgedLoad): Promise<void> {
    this.#violations.push(...((await this.#coordination?.verify()) ?? []));
    this.#note(`checking ${load.history.operations.length} operations …`);
    this.#violations.push(...(await load.verify()));
    this.#violations.push(...((await this.#membership?.verify()) ?? []));
    this.#violations.push(...this.#shortfalls(network, load.history));
  }

  /** Lists the coverage targets that the run has missed so far. Any of them fails the run. */
  #shortfalls(network: Network, history: HistoryRecorder): string[] {
    const seconds = this.#dueSeconds ?? this.#seconds;
    const found: string[] = [];
    const demand = (what: string, have: number, need: number): void => {
      if (have < need) found.push(`only ${have} ${what}, at least ${need} needed`);
    };
    const answered = history.count(({ status }) => status === "ok");
    const writes = history.count(({ op, status }) => op === "put" && status === "ok");
    demand("successful operations", answered, Math.floor(seconds * answeredPerSecondMin));
    this.#membership?.demand(demand, this.#snapshots.counts, seconds);
    if (this.#options.membership) this.#demandPages(demand, network, seconds);
    this.#coordination?.demand(demand, seconds);
    this.#etcd?.demand(demand, seconds);
    demand("acknowledged puts", writes, Math.floor(seconds * writesPerSecondMin));
    for (const name of this.#classes(network)) {
      demand(`effective "${name}" faults`, this.#hits[name], Math.ceil(this.#rounds / 2));
    }
    return found;
  }

  get #seconds(): number {
    return Number(process.hrtime.bigint() - this.#startNs) / 1e9;
  }

  #classes(network: Network): readonly FaultName[] {
    return this.#options.faults ?? possibleFaults(network);
  }

  #note(text: string): void {
    const seconds = Number((process.hrtime.bigint() - this.#startNs) / 1_000_000n) / 1000;
    this.#options.progress(`[${seconds.toFixed(1).padStart(6)} s] ${text}`);
  }

  #report(cluster: ChaosCluster, history: HistoryRecorder): ChaosReport {
    const { seed, nodes, network } = this.#options;
    const seconds = this.#seconds;
    return {
      seed,
      nodes,
      network,
      seconds: Math.round(seconds),
      answered: history.count(({ status }) => status === "ok"),
      writes: history.count(({ op, status }) => op !== "get" && status === "ok"),
      reads: history.count(({ op, status }) => op === "get" && status === "ok"),
      unknown: history.count(({ status }) => status === "unknown"),
      refused: history.count(({ status }) => status === "fail"),
      elections: cluster.elections,
      faults: this.#hits,
      membership: this.#membership?.counts,
      snapshots: this.#snapshots.counts,
      pages: this.#pages.counts,
      coordination: this.#coordination?.counts,
      etcd: this.#etcd?.counts,
      operations: Object.fromEntries([...history.counts].sort()),
      violations: this.#violations,
    };
  }
}

/** Waits for all faults to finish healing, then rejects if any of them failed. */
async function allEnded(promises: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(promises);
  await Promise.all(promises);
}
