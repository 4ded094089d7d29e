import { mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "d-engine/client";
import { freePorts, until as poll, ROOT } from "../../../harness/index.ts";
import { ChaosCluster } from "../chaos-cluster.ts";
import { DirectNetwork } from "../network/direct-network.ts";
import type { Host } from "../network/host.ts";
import { SmallDisk } from "./small-disk.ts";
import { Tampering } from "./tampering.ts";

export interface DiskBedOptions {
  readonly nodes: 1 | 3;
  /** Gives each node its own disk of this size. @defaultValue the machine's disk */
  readonly diskMebibytes?: number;
  /** Extra `d-engine start` options. */
  readonly args?: readonly string[];
}

/** A `/health` response. */
export interface HealthAnswer {
  readonly status: number;
  readonly live: boolean;
  readonly ready: boolean;
  readonly reasons: readonly string[];
}

const electionTimeoutMs = 1_000;
const readyTimeoutMs = 60_000;

/** One or three node processes on disks that can be filled up or made to fail. */
export class DiskBed implements AsyncDisposable {
  readonly cluster: ChaosCluster;
  readonly folder: string;
  readonly disks = new Map<Host, SmallDisk>();
  /** Unrequested process exits, which some scenarios expect. */
  readonly ends: string[] = [];
  readonly #network: DirectNetwork;
  readonly #adminPorts: readonly number[];
  #tamperings = 0;

  /** Resolves when every node knows a leader. */
  static async start(options: DiskBedOptions): Promise<DiskBed> {
    const network = await DirectNetwork.open(options.nodes);
    const bed = new DiskBed(options, network, await freePorts(options.nodes));
    try {
      await Promise.all(bed.cluster.nodes.map((node) => bed.startNode(node)));
      return bed;
    } catch (error) {
      await bed[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(
    { nodes, diskMebibytes, args = [] }: DiskBedOptions,
    network: DirectNetwork,
    adminPorts: readonly number[],
  ) {
    this.#network = network;
    this.#adminPorts = adminPorts;
    this.folder = mkdtempSync(join(tmpdir(), "d-engine-disks-"));
    this.cluster = new ChaosCluster({
      root: ROOT,
      folder: this.folder,
      nodeCount: nodes,
      network,
      electionTimeoutMs,
      nodeArgs: args,
      onUnexpectedEnd: (problem) => this.ends.push(problem),
    });
    if (diskMebibytes === undefined) return;
    for (const node of this.cluster.nodes) {
      this.disks.set(node, new SmallDisk(this.cluster.dataDir(node), diskMebibytes));
    }
  }

  /** Starts a node and resolves once it knows a leader. */
  async startNode(node: Host): Promise<void> {
    const port = this.#adminPorts[node - 1];
    await this.cluster.start(node, ["--admin-listen", `127.0.0.1:${port}`]);
    await this.cluster.process(node)?.waitForEvent("ready", readyTimeoutMs);
  }

  /** The most recently elected node. */
  get leader(): Host {
    const { leader } = this.cluster;
    if (leader === undefined) throw new Error("the cluster has no leader");
    return leader;
  }

  address(node: Host): string {
    return this.#network.addressOf(node);
  }

  connect(nodes: readonly Host[] = this.cluster.nodes): ReturnType<typeof connect> {
    return connect(nodes.map((node) => this.address(node)));
  }

  /**
   * Makes a node's system calls fail or stall. Resolves once the fault is active.
   *
   * @param file limits the fault to this path within the data directory
   */
  tamper(node: Host, calls: string, fault: string, file?: string): Promise<Tampering> {
    const running = this.cluster.process(node);
    if (running === undefined) throw new Error(`node ${node} is not running`);
    this.#tamperings += 1;
    const logFile = join(this.folder, `strace-${this.#tamperings}`);
    // A node reaches its directory through one of its descriptors, and strace compares paths as text.
    const pinned = readdirSync(`/proc/${running.pid}/fd`).map((fd) => `/proc/self/fd/${fd}`);
    const folders = [realpathSync(this.cluster.dataDir(node)), ...pinned];
    const paths = file === undefined ? [] : folders.map((folder) => join(folder, file));
    return Tampering.begin({ pid: running.pid, calls, fault, paths, logFile });
  }

  /** Queries health as a probe would, with a one-second timeout. */
  async health(node: Host, path = "/health"): Promise<HealthAnswer | "no answer"> {
    try {
      const url = `http://127.0.0.1:${this.#adminPorts[node - 1]}${path}`;
      const response = await fetch(url, { signal: AbortSignal.timeout(1_000) });
      return { ...((await response.json()) as HealthAnswer), status: response.status };
    } catch {
      return "no answer"; // a probe treats every failure alike
    }
  }

  /** Returns the value of a node's first sample of the named metric that has this label. */
  async metric(node: Host, name: string, label = ""): Promise<number> {
    const response = await fetch(`http://127.0.0.1:${this.#adminPorts[node - 1]}/metrics`);
    const line = (await response.text())
      .split("\n")
      .find((each) => each.startsWith(`${name}{`) && each.includes(label));
    return Number(line?.split(" ").at(-1));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.killAll();
    for (const disk of this.disks.values()) disk[Symbol.dispose]();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Polls until `condition` holds and resolves with the elapsed milliseconds. Rejects on timeout. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  timeoutMs = 30_000,
): Promise<number> {
  const startedMs = performance.now();
  await poll(what, condition, timeoutMs);
  return performance.now() - startedMs;
}
