import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "d-engine/client";
import { Prng } from "../../../harness/index.ts";
import { JudgedLoad } from "../clients/judged-load.ts";
import { WriteLoad } from "../clients/write-load.ts";
import { compareMembers } from "../compare-members.ts";
import { OUTSIDE } from "../network/host.ts";
import { NamespaceNetwork } from "../network/namespace-network.ts";
import { IN_TURN, POD_ACTS, type PodAct } from "./acts.ts";
import { DnsServer } from "./dns-server.ts";
import { PODS, PodSet, type PodTemplate, SEARCH_DOMAINS } from "./pod-set.ts";
import { ServiceGaps } from "./service-gaps.ts";
import { oneConfiguration } from "./templates.ts";

export interface InsideOptions {
  /** The pod operations ("acts") to perform, in order. */
  readonly acts: readonly PodAct[];
  /** The checkout whose nodes are tested. */
  readonly root: string;
  /** A build of the last release, which the pods run until they are upgraded. */
  readonly olderRoot?: string | undefined;
  /** Holds logs and the history. */
  readonly folder: string;
  /** The file mounted as /etc/resolv.conf. */
  readonly resolvConf: string;
  readonly seed: number;
  /** Makes clients record wrong results, which the run must detect. */
  readonly sabotage?: boolean;
}

export interface PodsReport {
  readonly acknowledged: number;
  /** The longest write outage of any client in each act, in milliseconds. */
  readonly longestMs: Readonly<Partial<Record<PodAct, number>>>;
  /** Write errors that remained after 20 seconds of retries. */
  readonly failures: readonly string[];
  readonly violations: readonly string[];
}

/** Each client writes continuously over its own connections. */
const clients = 2;
const thinkMs = 10;
const thinkMsMax = 200;
const servedWithinMs = 30_000;
/**
 * Two failovers can differ by this factor, because an election takes one to two election timeouts
 * to start.
 */
const failoversMax = 2;
/** The clients whose history is checked scale their random call timeouts from this value. */
const electionTimeoutMs = 1_000;
/** For acts that wipe volumes. This is the minimum allowed with the default election timeout. */
const replaceAfterMs = 2_000;

/** Three pods under load, in an isolated network. */
export class InsideRun {
  readonly #options: InsideOptions;
  readonly #random: Prng;
  readonly #startNs = process.hrtime.bigint();
  readonly #violations: string[] = [];
  readonly #failures: string[] = [];
  readonly #longestMs: Partial<Record<PodAct, number>> = {};
  #acknowledged = 0;

  constructor(options: InsideOptions) {
    this.#options = options;
    this.#random = new Prng(options.seed);
  }

  async run(): Promise<PodsReport> {
    const { folder, olderRoot, acts } = this.#options;
    const { network, dns } = await this.#openNetwork();
    const pods = new PodSet({
      network,
      dns,
      folder,
      template: olderRoot === undefined ? this.#template : { ...this.#template, root: olderRoot },
      onUnexpectedEnd: (problem) => this.#violations.push(problem),
    });
    try {
      for (const pod of PODS) pods.create(pod);
      await Promise.all(PODS.map((pod) => pods.ready(pod)));
      this.#note("three pods are ready");
      await this.#underLoad(pods, async () => {
        for (const act of acts) await this.#perform(act, pods);
      });
      this.#violations.push(...(await compareMembers(PODS.map((pod) => pods.addressOf(pod)))));
      this.#judgeService();
    } catch (error) {
      this.#violations.push(error instanceof Error ? error.message : String(error));
    } finally {
      await pods.killAll();
      dns.close();
    }
    return {
      acknowledged: this.#acknowledged,
      longestMs: this.#longestMs,
      failures: this.#failures,
      violations: this.#violations,
    };
  }

  /** The pod template of the current version. */
  get #template(): PodTemplate {
    const { root, acts } = this.#options;
    return oneConfiguration(root, acts.includes("empty") ? replaceAfterMs : 0);
  }

  async #openNetwork(): Promise<{ network: NamespaceNetwork; dns: DnsServer }> {
    const { acts, resolvConf } = this.#options;
    // Each pod starts with one address, and gets a new one in every act except failover.
    const addresses = PODS.length * (1 + acts.filter((act) => act !== "failover").length);
    const network = await NamespaceNetwork.open(addresses, this.#random);
    const [nameserver] = network.addressOf(OUTSIDE).split(":");
    const lines = [
      `nameserver ${nameserver}`,
      `search ${SEARCH_DOMAINS.join(" ")}`,
      "options ndots:5",
    ];
    writeFileSync(resolvConf, `${lines.join("\n")}\n`);
    return { network, dns: await DnsServer.open(nameserver!) };
  }

  /** Runs `work` under a mixed client load, then checks the clients' history. */
  async #underLoad(pods: PodSet, work: () => Promise<void>): Promise<void> {
    await using judged = new JudgedLoad({
      cluster: pods,
      network: pods,
      historyFile: join(this.#options.folder, "history.jsonl"),
      random: this.#random,
      startNs: this.#startNs,
      thinkMsMax,
      electionTimeoutMs,
      keyEpochsMax: Number.MAX_SAFE_INTEGER,
      sabotage: this.#options.sabotage ?? false,
    });
    judged.start();
    try {
      await work();
    } finally {
      this.#violations.push(...(await judged.stop()));
    }
    this.#violations.push(...(await judged.verify()));
    this.#note(`checked a history of ${judged.history.operations.length} operations`);
  }

  /** Performs an act, measures its write outage and verifies all acknowledged writes. */
  async #perform(act: PodAct, pods: PodSet): Promise<void> {
    const gaps = new ServiceGaps(clients);
    const loads = await Promise.all(
      Array.from({ length: clients }, async (_, at) => {
        const client = await connect(PODS.map((pod) => pods.addressOf(pod)));
        const load = new WriteLoad(`${act}-${at}`, client, thinkMs);
        load.onAcknowledged = (write) => gaps.acknowledged(at, write);
        load.start(1);
        return load;
      }),
    );
    try {
      // Warm up, because JIT compilation and connecting slow down the first calls.
      await gaps.during(async () => undefined, servedWithinMs);
      const work = (): Promise<void> => POD_ACTS[act]({ pods, today: this.#template, gaps });
      this.#longestMs[act] = await gaps.during(work, servedWithinMs);
      this.#note(`${act}: longest write outage ${this.#longestMs[act]} ms`);
      await Promise.all(loads.map((load) => load.stop()));
      for (const load of loads) this.#violations.push(...(await load.findLost()));
    } finally {
      await Promise.all(loads.map((load) => load[Symbol.asyncDispose]()));
      for (const load of loads) this.#count(act, load);
    }
  }

  #count(act: PodAct, { acknowledged, failures }: WriteLoad): void {
    this.#acknowledged += acknowledged;
    const errors = failures.map((failure) => `${act}: ${failure}`);
    this.#failures.push(...errors);
    if (IN_TURN.has(act)) this.#violations.push(...errors);
  }

  /** Checks that no act causes a much longer outage than killing the leader. */
  #judgeService(): void {
    const { failover, ...others } = this.#longestMs;
    if (failover === undefined) return;
    for (const [act, longestMs] of Object.entries(others)) {
      if (longestMs <= failoversMax * failover) continue;
      this.#violations.push(
        `${act}: write outage of ${longestMs} ms, compared with ${failover} ms in a failover`,
      );
    }
  }

  #note(text: string): void {
    const seconds = Number(process.hrtime.bigint() - this.#startNs) / 1e9;
    console.error(`[${seconds.toFixed(1).padStart(6)} s] ${text}`);
  }
}
