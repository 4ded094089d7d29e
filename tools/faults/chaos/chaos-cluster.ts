import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { cliOf, type Exit, NodeProcess } from "../../harness/index.ts";
import type { Host } from "./network/host.ts";
import type { NodeLocations } from "./network/network.ts";

/** The build that a node runs. */
export interface NodeBuild {
  /** The root of a built checkout. */
  readonly root: string;
  /** Options for the Node.js runtime. */
  readonly execArgs?: readonly string[];
}

export interface ChaosClusterOptions extends NodeBuild {
  /** Holds a data directory and a log file for each node. */
  readonly folder: string;
  /** The number of initial members, which run on hosts 1 to `nodeCount`. */
  readonly nodeCount: number;
  readonly network: NodeLocations;
  readonly electionTimeoutMs: number;
  /** Extra `d-engine start` options for every node. */
  readonly nodeArgs?: readonly string[];
  /** Extra options for one node. */
  readonly argsOf?: (node: Host) => readonly string[];
  /** @defaultValue the environment of this process */
  readonly env?: NodeJS.ProcessEnv;
  /** Called with each log message. */
  readonly onLog?: (message: string, node: Host) => void;
  /** Called with each JSON event that a node prints. */
  readonly onEvent?: (node: Host, event: Readonly<Record<string, unknown>>) => void;
  /** Called when a node exits unexpectedly. */
  readonly onUnexpectedEnd: (problem: string) => void;
}

/** The start of one incarnation (process) of a node. */
export interface Life {
  readonly node: Host;
  readonly startedNs: bigint;
}

const removedOutput = '"code":"NODE_REMOVED"';
const startTimeoutMs = 60_000;
const closeTimeoutMs = 30_000;
const pollMs = 20;

/** Whether a joining node may be promoted to voter. */
export type JoinAs = "promotable" | "read-only";

/** A cluster whose nodes are processes on this machine. */
export class ChaosCluster {
  /** Every node start, in order. */
  readonly lives: Life[] = [];
  /** The number of leader elections so far. */
  elections = 0;
  readonly #options: ChaosClusterOptions;
  readonly #processes = new Map<Host, NodeProcess>();
  /** Each node's bootstrap or join options for `d-engine start`. */
  readonly #entries = new Map<Host, readonly string[]>();
  /** Per-node overrides of the default build. */
  readonly #builds = new Map<Host, NodeBuild>();
  /** Nodes being removed. `#removed` holds those that have already exited because of it. */
  readonly #leaving = new Set<Host>();
  readonly #removed = new Set<Host>();
  /** Processes that are expected to exit. `#killed` holds those that received SIGKILL. */
  readonly #ending = new WeakSet<NodeProcess>();
  readonly #killed = new WeakSet<NodeProcess>();
  #leader: { readonly node: Host; readonly term: number } | undefined;
  #leaderListeners: (() => void)[] = [];

  constructor(options: ChaosClusterOptions) {
    this.#options = options;
    const founders = Array.from({ length: options.nodeCount }, (_, at) => at + 1);
    const members = founders.map((id) => `${id}=${options.network.addressOf(id)}`).join(",");
    for (const node of founders) this.#entries.set(node, ["--initial-cluster", members]);
  }

  /** The hosts that should run a node now: members, plus joining and leaving nodes. */
  get nodes(): readonly Host[] {
    return [...this.#entries.keys()].sort((a, b) => a - b);
  }

  /** The most recently elected node, if it is still running. */
  get leader(): Host | undefined {
    const leader = this.#leader;
    return leader !== undefined && this.isUp(leader.node) ? leader.node : undefined;
  }

  isUp(node: Host): boolean {
    const process = this.#processes.get(node);
    return process !== undefined && !process.hasEnded && !this.#ending.has(process);
  }

  /** The highest term in which a node has reported being leader. */
  get term(): number {
    return this.#leader?.term ?? 0;
  }

  /** Returns the node's running process, if any. */
  process(node: Host): NodeProcess | undefined {
    const process = this.#processes.get(node);
    return process?.hasEnded === false ? process : undefined;
  }

  dataDir(node: Host): string {
    return join(this.#options.folder, `node-${node}`);
  }

  /**
   * Starts the node unless it is running or was removed. Resolves once it is reachable or stopped.
   */
  async start(node: Host, moreArgs: readonly string[] = []): Promise<void> {
    // With concurrent callers, the second one finds the node already up.
    for (let last = this.#processes.get(node); last !== undefined;) {
      if (this.isUp(node)) return;
      await last.exited;
      const now = this.#processes.get(node);
      if (now === last) break;
      last = now;
    }
    if (!this.#entries.has(node) || this.#removed.has(node)) return;
    const started = this.#launch(node, moreArgs);
    // A single node needs no peers, so wait until it is ready.
    const event = this.#options.nodeCount === 1 ? "ready" : "listening";
    await started.waitForEvent(event, startTimeoutMs).catch((error: unknown) => {
      // This may run before `#onExit` has recorded the removal.
      const isRemoved = this.#leaving.has(node) && started.output.includes(removedOutput);
      if (!this.#ending.has(started) && !isRemoved) throw error;
    });
  }

  /** Sets the build that a node runs from its next start. */
  install(node: Host, build: NodeBuild): void {
    this.#builds.set(node, build);
  }

  /** Starts a node that must refuse to run, and resolves with its output once it exits. */
  async startRefused(node: Host, timeoutMs: number): Promise<string> {
    const started = this.#launch(node, []);
    this.#ending.add(started);
    const { status: code } = await started.exitWithin(timeoutMs);
    if (code !== null && code !== 0) return started.output;
    throw new Error(
      `node ${node} did not refuse to run within ${timeoutMs} ms:\n${started.output}`,
    );
  }

  /** Starts a node on an empty directory and has it join the cluster. */
  async join(node: Host, as: JoinAs): Promise<void> {
    const { network } = this.#options;
    const others = this.nodes.map((member) => network.addressOf(member)).join(",");
    rmSync(this.dataDir(node), { recursive: true, force: true });
    this.#entries.set(node, ["--join", others, "--join-as", as]);
    await this.start(node);
  }

  /** Expects the node to exit once it learns that it was removed. */
  expectRemoval(node: Host): void {
    this.#leaving.add(node);
  }

  /** Undoes `expectRemoval`. */
  cancelRemoval(node: Host): void {
    this.#leaving.delete(node);
  }

  /**
   * Forgets a removed node but keeps its directory. Resolves to true if it exited in time with
   * NODE_REMOVED; otherwise kills it.
   */
  async removed(node: Host, timeoutMs: number): Promise<boolean> {
    const deadlineMs = performance.now() + timeoutMs;
    while (!this.#removed.has(node) && performance.now() < deadlineMs) await pause(pollMs);
    const endedByItself = this.#removed.has(node);
    this.#entries.delete(node);
    await this.kill(node);
    this.#leaving.delete(node);
    this.#removed.delete(node);
    return endedByItself;
  }

  /** Sends SIGKILL and waits for the process to exit. */
  async kill(node: Host): Promise<boolean> {
    const running = this.process(node);
    if (running === undefined) return false;
    this.#ending.add(running);
    this.#killed.add(running);
    const hit = running.signal("SIGKILL");
    await running.exited;
    return hit;
  }

  /**
   * Sends SIGTERM, as an operator would. Returns false if something else stopped the node first.
   * Rejects if it does not close cleanly in time.
   */
  async closeGracefully(node: Host): Promise<boolean> {
    const running = this.process(node);
    if (running === undefined) return false;
    this.#ending.add(running);
    running.signal("SIGTERM");
    const { status: code, signal } = await running.exitWithin(closeTimeoutMs);
    if (code === 0) return true;
    // The signal arrived before the program installed its handler.
    if (signal === "SIGTERM" && !running.output.includes('"event":"starting"')) return false;
    if (this.#killed.has(running) || this.#endedAsRemoved(node, running, code)) return false;
    throw new Error(
      `node ${node} exited with ${signal ?? `code ${code}`} after SIGTERM:\n${running.output}`,
    );
  }

  /** Resolves with the winner of the next election, or `undefined` on timeout. */
  async nextLeader(timeoutMs: number): Promise<Host | undefined> {
    const { elections } = this;
    const elected = new Promise<void>((resolve) => this.#leaderListeners.push(resolve));
    const late = new Promise<void>((resolve) => setTimeout(resolve, timeoutMs).unref());
    await Promise.race([elected, late]);
    return this.elections > elections ? this.#leader?.node : undefined;
  }

  async killAll(): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.kill(node)));
  }

  #launch(node: Host, moreArgs: readonly string[]): NodeProcess {
    const { folder, network } = this.#options;
    const { root, execArgs = [] } = this.#builds.get(node) ?? this.#options;
    mkdirSync(folder, { recursive: true });
    this.lives.push({ node, startedNs: process.hrtime.bigint() });
    const started = NodeProcess.start([...this.#args(node), ...moreArgs], {
      cli: cliOf(root),
      prefix: network.commandPrefix(node),
      execArgs,
      env: this.#options.env ?? process.env,
      logFile: join(folder, `node-${node}.log`),
      onLog: (message) => this.#onLog(node, message),
      onEvent: (event) => this.#options.onEvent?.(node, event),
    });
    this.#processes.set(node, started);
    network.joined(node, started.pid);
    void started.exited.then((exit) => this.#onExit(node, started, exit));
    return started;
  }

  #args(node: Host): string[] {
    const { network, electionTimeoutMs } = this.#options;
    const heartbeatMs = Math.max(1, Math.round(electionTimeoutMs / 10));
    return [
      ...["--node-id", String(node), "--data-dir", this.dataDir(node)],
      ...["--listen", network.listenAddressOf(node)],
      ...["--advertise", network.addressOf(node)],
      ...(this.#entries.get(node) ?? []),
      ...["--election-timeout-ms", String(electionTimeoutMs)],
      ...["--heartbeat-interval-ms", String(heartbeatMs), ...(this.#options.nodeArgs ?? [])],
      ...(this.#options.argsOf?.(node) ?? []),
    ];
  }

  #onLog(node: Host, message: string): void {
    const led = /^leader in term (\d+)/.exec(message);
    if (led !== null) this.#elected(node, Number(led[1]));
    this.#options.onLog?.(message, node);
  }

  #elected(node: Host, term: number): void {
    this.elections += 1;
    if (this.#leader !== undefined && term <= this.#leader.term) return;
    this.#leader = { node, term };
    for (const listener of this.#leaderListeners.splice(0)) listener();
  }

  #onExit(node: Host, ended: NodeProcess, { status: code, signal }: Exit): void {
    this.#options.network.left(ended.pid);
    if (this.#endedAsRemoved(node, ended, code) || this.#ending.has(ended)) return;
    this.#options.onUnexpectedEnd(
      `node ${node} exited unexpectedly with ${signal ?? `code ${code}`}:\n${ended.output}`,
    );
  }

  /** Whether the node exited because of an expected removal. If so, records it. */
  #endedAsRemoved(node: Host, { output }: NodeProcess, code: number | null): boolean {
    const reported = code === 6 && output.includes(removedOutput);
    if (!reported || !this.#leaving.has(node)) return false;
    this.#removed.add(node);
    return true;
  }
}
