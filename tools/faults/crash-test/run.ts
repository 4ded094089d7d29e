import { setMaxListeners } from "node:events";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { connect, connectAdmin, type EngineClient } from "d-engine/client";
import { freePorts, NodeProcess, Prng } from "../../harness/index.ts";
import { AIMS, type Aim, hasUnfinishedCheckpoint, reach, reachConversion } from "./aims.ts";
import { findViolations } from "./check.ts";
import { EMPTY_STORE, Journal, type StoreView } from "./journal.ts";
import { formatOf, returnToFormat1 } from "./old-format.ts";
import { forgetLogTail } from "./sabotage.ts";
import { runWorkload } from "./workload.ts";

export interface CrashTestOptions {
  /** Holds data and journals. Removed if the run passes. */
  readonly folder: string;
  readonly rounds: number;
  readonly seed: number;
  readonly callers: number;
  /** Erases acknowledged writes from the log after each kill, which the test must detect. */
  readonly sabotage: boolean;
  readonly progress: (line: string) => void;
}

export interface CrashTestReport {
  readonly seed: number;
  readonly rounds: number;
  readonly kills: number;
  /** Kills that hit the node during startup. */
  readonly killsInStart: number;
  /** Kills that were aimed at a step of the work on the files, and reached it. */
  readonly aimed: Readonly<Record<Aim, number>>;
  /** Kills that left a checkpoint unfinished. */
  readonly unfinished: number;
  /** Pages and values that were read from the disk under load. */
  readonly pageReads: number;
  readonly acknowledged: number;
  readonly refused: number;
  readonly unknown: number;
  readonly keys: number;
  readonly revision: number;
  readonly startMsMax: number;
  /** One line per broken guarantee. The run stops at the first round that finds any. */
  readonly violations: readonly string[];
}

const loadMs = { from: 3, to: 600 } as const;
const startKillMs = { from: 1, to: 300 } as const;
const startKillShare = 0.15;
const acknowledgedPerRoundMin = 5;
const abandonMs = 200;
const sabotageBytes = 64 * 1024;
/** A conversion creates, renames and deletes files about this many times. */
const conversionSteps = 10;
/** A run gets this many more rounds to reach the steps that it has missed. */
const extraRoundsMax = 15;
/** The smallest cache and a short history, so that checkpoints and cleaning happen all the time. */
const nodeArgs = ["--cache-bytes", "1048576", "--history-bytes-max", "1048576"];

/**
 * Repeatedly starts, loads and kills a node on one data directory. After each start, checks the
 * whole store against the results of the previous incarnation's writes. Every second kill is aimed.
 */
export async function runCrashTest(options: CrashTestOptions): Promise<CrashTestReport> {
  await mkdir(options.folder, { recursive: true });
  const [listen, admin] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const run = new Run(options, { listen: listen!, admin: admin! });
  const report = await run.run();
  if (report.violations.length === 0) await rm(options.folder, { recursive: true, force: true });
  return report;
}

type LoadAim = Exclude<Aim, "conversion">;

class Run {
  readonly #options: CrashTestOptions;
  readonly #listen: string;
  readonly #admin: string;
  readonly #dataDir: string;
  readonly #random: Prng;
  #base: StoreView = EMPTY_STORE;
  #journal = new Journal();
  #violations: string[] = [];
  #kills = 0;
  #killsInStart = 0;
  readonly #aimed = { pageFile: 0, root: 0, deletion: 0, cleaning: 0, conversion: 0 };
  #unfinished = 0;
  #pageReads = 0;
  #startMsMax = 0;
  readonly #outcomes = { acknowledged: 0, refused: 0, unknown: 0 };

  constructor(options: CrashTestOptions, { listen, admin }: { listen: string; admin: string }) {
    this.#options = options;
    this.#listen = listen;
    this.#admin = admin;
    this.#dataDir = join(options.folder, "data");
    this.#random = new Prng(options.seed);
  }

  async run(): Promise<CrashTestReport> {
    const { rounds, sabotage, progress } = this.#options;
    for (
      let round = 1;
      round <= rounds + extraRoundsMax && this.#violations.length === 0;
      round++
    ) {
      const isAimed = round % 2 === 0 && !sabotage;
      const planned = isAimed ? AIMS[(round / 2 - 1) % AIMS.length] : undefined;
      const aim = round > rounds ? this.#missed : planned;
      if (round > rounds && aim === undefined) break;
      if (aim === "conversion") await this.#killInConversion();
      await this.#round(round, aim === "conversion" ? undefined : aim);
      if (round % 10 === 0 || round === rounds) {
        progress(`round ${round} of ${rounds}: ${this.#outcomes.acknowledged} acknowledged so far`);
      }
    }
    if (this.#violations.length === 0) await this.#closeAndCompare();
    this.#requireEnough();
    if (this.#violations.length > 0) await this.#keepEvidence();
    return this.#report();
  }

  /** An aim that would make up for something that the run has not covered yet. */
  get #missed(): Aim | undefined {
    const isEnough = this.#unfinished > 0 && this.#pageReads > 0;
    return AIMS.find((aim) => this.#aimed[aim] === 0) ?? (isEnough ? undefined : "pageFile");
  }

  /** Gives the directory format 1 again, and kills the node that converts it. */
  async #killInConversion(): Promise<void> {
    let isOld = false;
    await this.#life(async (node) => {
      await using admin = await connectAdmin([this.#listen]);
      const { lastIncluded } = await admin.saveSnapshot();
      await this.#kill(node);
      isOld = returnToFormat1(this.#dataDir, lastIncluded.index);
    });
    if (!isOld) return;
    const reached = reachConversion(this.#dataDir, 1 + this.#random.below(conversionSteps));
    const node = this.#start();
    if (await reached) this.#aimed.conversion += 1;
    await this.#kill(node);
  }

  /** Runs one round, sometimes with an extra kill during startup. */
  async #round(round: number, aim: LoadAim | undefined): Promise<void> {
    if (this.#random.next() < startKillShare) {
      const node = this.#start();
      await pause(this.#random.logUniform(startKillMs.from, startKillMs.to));
      await this.#kill(node);
      this.#killsInStart += 1;
    }
    await this.#life((node, client) => this.#loadAndKill(node, client, round, aim));
    if (this.#options.sabotage) {
      const where = await forgetLogTail(this.#dataDir, sabotageBytes);
      this.#options.progress(`sabotage: blanked ${where}`);
    }
  }

  /**
   * Kills the node after the first acknowledgment, so that every round has an acknowledged write: at
   * a random time, or at the first moment after it when the node takes the step that is aimed at.
   */
  async #loadAndKill(
    node: NodeProcess,
    client: EngineClient,
    life: number,
    aim: LoadAim | undefined,
  ): Promise<void> {
    const stop = new AbortController();
    const abandon = new AbortController();
    const first = new AbortController();
    const readsBefore = await this.#metric("page_reads_total");
    setMaxListeners(0, abandon.signal); // every call adds an abort listener
    const load = runWorkload({
      client,
      journal: this.#journal,
      base: this.#base,
      callers: this.#options.callers,
      random: this.#random.split(`life ${life}`),
      life,
      stop: stop.signal,
      abandon: abandon.signal,
      onAcknowledged: () => first.abort(),
    });
    await Promise.race([load, aborted(first.signal)]);
    await pause(this.#random.logUniform(loadMs.from, loadMs.to));
    if (aim !== undefined) {
      this.#pageReads += (await this.#metric("page_reads_total")) - readsBefore;
      const target = { dataDir: this.#dataDir, metric: (name: string) => this.#metric(name) };
      if (await reach(aim, target)) this.#aimed[aim] += 1;
    }
    stop.abort();
    await this.#kill(node);
    if (hasUnfinishedCheckpoint(this.#dataDir)) this.#unfinished += 1;
    // In-flight calls fail on their own, but retrying calls must be aborted.
    await Promise.race([load, pause(abandonMs)]);
    abandon.abort();
    this.#violations.push(...(await load));
  }

  /** Checks that a clean shutdown loses nothing either. */
  async #closeAndCompare(): Promise<void> {
    for (let time = 0; time < 2 && this.#violations.length === 0; time++) {
      await this.#life(async (node) => {
        const { status: code, signal } = await node.kill("SIGTERM");
        if (code === 0) return;
        this.#violations.push(`the node exited with ${signal ?? `code ${code}`} after SIGTERM`);
      });
    }
  }

  /** Starts the node, checks the store, then runs `body`, which must stop the node. */
  async #life(body: (node: NodeProcess, client: EngineClient) => Promise<void>): Promise<void> {
    const startedMs = performance.now();
    const node = this.#start();
    try {
      await node.ready();
      this.#startMsMax = Math.max(this.#startMsMax, performance.now() - startedMs);
      await using client = await connect([this.#listen]);
      await this.#compare(client);
      await body(node, client);
    } catch (error) {
      this.#violations.push(`the node or its client failed: ${String(error)}\n${node.output}`);
    } finally {
      await node.kill("SIGKILL");
    }
  }

  async #compare(client: EngineClient): Promise<void> {
    const { entries, revision } = await client.scanPrefix("", { consistency: "linearizable" });
    const text = new TextDecoder();
    const values = entries.map(({ key, value }) => [text.decode(key), text.decode(value)] as const);
    const after = { revision, values: new Map(values) };
    for (const kind of ["acknowledged", "refused", "unknown"] as const) {
      this.#outcomes[kind] += this.#journal.count(kind);
    }
    this.#violations.push(...findViolations(this.#base, this.#journal, after));
    if (this.#violations.length > 0) return;
    this.#base = after;
    this.#journal = new Journal();
  }

  #start(): NodeProcess {
    const addresses = ["--listen", this.#listen, "--admin-listen", this.#admin];
    return new NodeProcess(["start", "--data-dir", this.#dataDir, ...addresses, ...nodeArgs]);
  }

  async #metric(name: string): Promise<number> {
    const text = await (await fetch(`http://${this.#admin}/metrics`)).text();
    const line = text.split("\n").find((each) => each.startsWith(`d_engine_${name}{`));
    if (line === undefined) throw new Error(`the node has no metric ${name}`);
    return Number(line.split(" ").at(-1));
  }

  async #kill(node: NodeProcess): Promise<void> {
    const { status: code, signal } = await node.kill("SIGKILL");
    if (signal === "SIGKILL") this.#kills += 1;
    else this.#violations.push(`the node exited unexpectedly with code ${code}:\n${node.output}`);
  }

  /** Fails a run that did too little to prove anything. */
  #requireEnough(): void {
    const { rounds } = this.#options;
    if (this.#violations.length > 0) return;
    if (this.#kills < rounds) this.#violations.push(`only ${this.#kills} kills`);
    if (this.#outcomes.acknowledged < rounds * acknowledgedPerRoundMin) {
      this.#violations.push(`only ${this.#outcomes.acknowledged} acknowledged writes`);
    }
    if (this.#outcomes.unknown === 0) this.#violations.push("no kill interrupted a write");
    if (this.#outcomes.refused === 0) this.#violations.push("no write was refused");
    for (const aim of AIMS) {
      if (this.#aimed[aim] === 0) this.#violations.push(`no kill reached the aim "${aim}"`);
    }
    if (this.#unfinished === 0) this.#violations.push("no kill interrupted a checkpoint");
    if (this.#pageReads === 0) this.#violations.push("no write read a page from the disk");
    if (formatOf(this.#dataDir) !== 2) this.#violations.push("the conversion was never finished");
  }

  async #keepEvidence(): Promise<void> {
    const { folder, progress } = this.#options;
    const lines = this.#journal.writes.map((write) => JSON.stringify(write));
    await writeFile(join(folder, "journal.jsonl"), `${lines.join("\n")}\n`);
    progress(`the last journal and the data directory are kept in ${folder}`);
  }

  #report(): CrashTestReport {
    return {
      seed: this.#options.seed,
      rounds: this.#options.rounds,
      kills: this.#kills,
      killsInStart: this.#killsInStart,
      aimed: this.#aimed,
      unfinished: this.#unfinished,
      pageReads: this.#pageReads,
      ...this.#outcomes,
      keys: this.#base.values.size,
      revision: this.#base.revision,
      startMsMax: Math.round(this.#startMsMax),
      violations: this.#violations,
    };
  }
}

/** Resolves when the signal is aborted. */
function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
}
