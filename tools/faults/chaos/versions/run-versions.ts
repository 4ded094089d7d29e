import { readFileSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { DIRECTORY_FORMAT } from "../../../../src/store/storage/directory/identity-file.ts";
import { Prng, retried, until } from "../../../harness/index.ts";
import { ChaosCluster, type NodeBuild } from "../chaos-cluster.ts";
import { JudgedLoad } from "../clients/judged-load.ts";
import { compareMembers } from "../compare-members.ts";
import { handOver } from "../hand-over.ts";
import type { HistoryRecorder } from "../history-recorder.ts";
import { runBallast } from "../membership/ballast.ts";
import type { Host } from "../network/host.ts";
import { ProxyNetwork } from "../network/proxy-network.ts";
import {
  type CoverageCounts,
  isCovered,
  protocolMismatches,
  VersionCoverage,
} from "./version-coverage.ts";

export interface VersionsOptions {
  readonly older: NodeBuild;
  readonly present: NodeBuild;
  /** Holds data directories, logs and the history. Removed if the run passes. */
  readonly folder: string;
  readonly seed: number;
  readonly electionTimeoutMs: number;
  /**
   * Also sends snapshots between versions, and downgrades a node while that is possible.
   * Otherwise the run is a plain upgrade.
   */
  readonly thorough: boolean;
  readonly progress: (line: string) => void;
}

export interface VersionsReport extends CoverageCounts {
  readonly seed: number;
  readonly seconds: number;
  /** The older version's error when it was restarted after the conversion. */
  readonly refusedToGoBack: string | undefined;
  readonly answered: number;
  readonly unknown: number;
  readonly violations: readonly string[];
}

const nodeCount = 3;
/** Twice the value used in other runs, because the older clients double the client count. */
const thinkMsMax = 80;
const timeoutMs = 120_000;
const callTimeoutMs = 5_000;
const errorCharsMax = 600;
/**
 * Short logs, so that a briefly stopped node needs a snapshot. Both versions must support these.
 */
const shortLogArgs: readonly string[] = Object.entries({
  "snapshot-entries": 500,
  "snapshot-log-bytes": 256 * 1024,
  "log-tail-bytes": 0,
  "log-bytes-max": 8 * 1024 * 1024,
  "segment-bytes": 128 * 1024,
  "value-bytes-max": 16 * 1024,
}).flatMap(([name, value]) => [`--${name}`, String(value)]);
const writers = 8;
const purgedMessage = /^log purged up to /;
const installedMessage = /^state replaced by the snapshot /;

/**
 * Upgrades three nodes one by one under load, with one downgrade along the way. The directories must
 * keep their format until the last node is upgraded. If they are converted then, a downgrade must be
 * refused. Compares the members at the end.
 */
export async function runVersions(options: VersionsOptions): Promise<VersionsReport> {
  await mkdir(options.folder, { recursive: true });
  const report = await new VersionsRun(options).run();
  if (report.violations.length === 0) await rm(options.folder, { recursive: true, force: true });
  else options.progress(`data, logs and history are kept in ${options.folder}`);
  return report;
}

function formatOf(cluster: ChaosCluster, node: Host): number {
  return JSON.parse(readFileSync(join(cluster.dataDir(node), "identity.json"), "utf8")).format;
}

class VersionsRun {
  readonly #options: VersionsOptions;
  readonly #random: Prng;
  readonly #startNs = process.hrtime.bigint();
  readonly #violations: string[] = [];
  readonly #purges = new Map<Host, number>();
  readonly #installs = new Map<Host, number>();
  readonly #coverage = new VersionCoverage();
  #refusedToGoBack: string | undefined;

  constructor(options: VersionsOptions) {
    this.#options = options;
    this.#random = new Prng(options.seed);
  }

  async run(): Promise<VersionsReport> {
    const { older, folder, electionTimeoutMs } = this.#options;
    const network = await ProxyNetwork.open(nodeCount);
    const cluster = new ChaosCluster({
      ...older,
      folder,
      nodeCount,
      network,
      electionTimeoutMs,
      nodeArgs: shortLogArgs,
      onLog: (message, node) => this.#onLog(message, node),
      onUnexpectedEnd: (problem) => this.#violations.push(problem),
    });
    await using load = new JudgedLoad({
      cluster,
      network,
      historyFile: join(folder, "history.jsonl"),
      random: this.#random.split("clients"),
      startNs: this.#startNs,
      thinkMsMax,
      electionTimeoutMs,
      keyEpochsMax: Number.MAX_SAFE_INTEGER,
      sabotage: false,
      olderRoot: older.root,
    });
    const calm = new AbortController();
    try {
      await Promise.all(cluster.nodes.map((node) => this.#start(cluster, node, older)));
      load.start();
      const addresses = cluster.nodes.map((node) => network.addressOf(node));
      const ballast = Array.from({ length: writers }, () => runBallast(addresses, calm.signal));
      try {
        await this.#upgrade(cluster, network, load.history);
      } finally {
        calm.abort();
        await Promise.all(ballast);
        this.#violations.push(...(await load.stop()));
      }
      this.#violations.push(...(await load.verify()), ...(await compareMembers(addresses)));
    } catch (error) {
      this.#violations.push(error instanceof Error ? error.message : String(error));
    } finally {
      await cluster.killAll();
      await network.close();
    }
    this.#violations.push(...protocolMismatches(load.history.counts));
    const count = (wanted: string): number => load.history.count(({ status }) => status === wanted);
    return {
      seed: this.#options.seed,
      seconds: Math.round(Number(process.hrtime.bigint() - this.#startNs) / 1e9),
      refusedToGoBack: this.#refusedToGoBack,
      answered: count("ok"),
      unknown: count("unknown"),
      ...this.#coverage.count(load.history.operations),
      violations: this.#violations,
    };
  }

  async #upgrade(
    cluster: ChaosCluster,
    network: ProxyNetwork,
    history: HistoryRecorder,
  ): Promise<void> {
    const { older, present, thorough } = this.#options;
    const [first, second, third] = this.#random.shuffle(cluster.nodes) as [Host, Host, Host];
    const replace = (node: Host, by: NodeBuild, needsSnapshot = false): Promise<void> =>
      this.#replace(cluster, node, by, needsSnapshot);
    const olderFormat = formatOf(cluster, first);
    // Exercise an older leader with a current follower, then the reverse.
    await this.#lead(cluster, network, second);
    await replace(first, present, thorough);
    await this.#waitForCoverage(history);
    await this.#lead(cluster, network, first);
    await this.#waitForCoverage(history);
    if (thorough) await replace(second, older, true);
    await replace(second, present);
    const downgradeAndReturn = async (): Promise<void> => {
      await replace(second, older);
      await replace(second, present);
    };
    // A downgrade must work while an older member is left.
    if (thorough) await downgradeAndReturn();
    const changed = cluster.nodes.find((node) => formatOf(cluster, node) !== olderFormat);
    if (changed !== undefined) {
      throw new Error(`node ${changed} converted its directory before all nodes were upgraded`);
    }
    await replace(third, present);
    if (olderFormat < DIRECTORY_FORMAT) {
      await until(`every directory to have format ${DIRECTORY_FORMAT}`, () =>
        cluster.nodes.every((node) => formatOf(cluster, node) === DIRECTORY_FORMAT),
      );
      await this.#refuseDowngrade(cluster, third);
    } else if (thorough) {
      // With the same format, it must also work afterwards.
      await downgradeAndReturn();
    }
  }

  async #refuseDowngrade(cluster: ChaosCluster, node: Host): Promise<void> {
    const { older, present } = this.#options;
    this.#note(`attempting to downgrade node ${node}`);
    await cluster.closeGracefully(node);
    cluster.install(node, older);
    const said = await cluster.startRefused(node, timeoutMs);
    this.#refusedToGoBack = said.slice(said.indexOf('{"error"')).slice(0, errorCharsMax);
    if (!said.includes("VERSION_MISMATCH")) {
      throw new Error(`node ${node} did not report that it is too old:\n${said}`);
    }
    await this.#start(cluster, node, present);
  }

  /**
   * Stops a node gracefully and starts another version on its directory. With `needsSnapshot`,
   * first waits until the others can only catch it up with a snapshot.
   */
  async #replace(
    cluster: ChaosCluster,
    node: Host,
    build: NodeBuild,
    needsSnapshot: boolean,
  ): Promise<void> {
    const version = build === this.#options.present ? "present" : "older";
    this.#note(`switching node ${node} to the ${version} version`);
    await cluster.closeGracefully(node);
    const installs = this.#installs.get(node) ?? 0;
    if (needsSnapshot) {
      // After two more purges, no log has the entries that the node is missing.
      const others = cluster.nodes.filter((other) => other !== node);
      const purges = new Map(others.map((other) => [other, this.#purges.get(other) ?? 0]));
      await until("the other nodes to purge their logs", () =>
        others.every((other) => (this.#purges.get(other) ?? 0) >= purges.get(other)! + 2),
      );
    }
    await this.#start(cluster, node, build);
    if (!needsSnapshot) return;
    await until(`node ${node} to install a snapshot`, () => {
      return (this.#installs.get(node) ?? 0) > installs;
    });
  }

  /** Waits until every combination of client and member version has been exercised again. */
  async #waitForCoverage({ operations }: HistoryRecorder): Promise<void> {
    const before = this.#coverage.count(operations);
    await until("clients and members of both versions to interact", () =>
      isCovered(before, this.#coverage.count(operations)),
    );
  }

  async #start(cluster: ChaosCluster, node: Host, build: NodeBuild): Promise<void> {
    cluster.install(node, build);
    await cluster.start(node);
    this.#coverage.started(cluster, node, build === this.#options.older ? "older" : "present");
    await cluster.process(node)?.waitForEvent("ready", timeoutMs);
  }

  async #lead(cluster: ChaosCluster, network: ProxyNetwork, node: Host): Promise<void> {
    await retried(
      `node ${node} to become leader`,
      async () => {
        const reason = await handOver(cluster, network, node, callTimeoutMs);
        if (reason !== undefined) throw new Error(reason);
      },
      timeoutMs,
    );
  }

  #onLog(message: string, node: Host): void {
    const counts = purgedMessage.test(message)
      ? this.#purges
      : installedMessage.test(message)
        ? this.#installs
        : undefined;
    counts?.set(node, (counts.get(node) ?? 0) + 1);
  }

  #note(text: string): void {
    const seconds = Number(process.hrtime.bigint() - this.#startNs) / 1e9;
    this.#options.progress(`[${seconds.toFixed(1).padStart(6)} s] ${text}`);
  }
}
