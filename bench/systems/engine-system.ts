import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Load } from "../load/load.js";
import type { CountedProcess } from "../machine/kernel-counts.js";
import { freeAddresses } from "./free-addresses.js";
import { GoCallers } from "./go-callers.js";
import type { Target } from "./load-requests.js";
import {
  endLoadProcess,
  type LoadProcess,
  loadOf,
  startLoadProcess,
} from "./start-load-process.js";
import type { Subject, SubjectName, System, SystemOptions } from "./system.js";

const leaderTimeoutMs = 60_000;
const leaderPollMs = 20;

/** Thrown when another node led at the end of a load than at its beginning. */
export class LeaderMoved extends Error {
  override readonly name = "LeaderMoved";
}

/** The ways into the engine that a scenario measures. */
export type EngineWay = Extract<SubjectName, "embedded" | "embedded, follower" | "client" | GoWay>;

/** Through the load generator in Go, and what it speaks with the nodes. */
const goWays = { "Go's gRPC": "d-engine", "etcd's client": "etcd" } as const;
type GoWay = keyof typeof goWays;

export function isGoWay(way: SubjectName): way is GoWay {
  return way in goWays;
}

/** Whether the callers are in another process than the nodes. */
export function isRemoteWay(way: EngineWay): boolean {
  return way === "client" || isGoWay(way);
}

/**
 * One process for each node, with an embedded engine and the callers that use it. Where a scenario
 * measures the client, one more process reaches the nodes over loopback, and one more still where it
 * measures Go's gRPC library, which knows no more of the engine than its contract, or etcd's own client.
 */
export class EngineSystem implements System {
  readonly #members: readonly LoadProcess[];
  readonly #client: LoadProcess | undefined;
  readonly #ways: readonly EngineWay[];
  readonly #go: GoCallers | undefined;
  #asked: LoadProcess | undefined;

  private constructor(
    members: readonly LoadProcess[],
    client: LoadProcess | undefined,
    ways: readonly EngineWay[],
    go: GoCallers | undefined,
  ) {
    this.#members = members;
    this.#client = client;
    this.#ways = ways;
    this.#go = go;
  }

  /** `loadProgram` is the load generator in Go. With it there can be one way through Go. */
  static async start(
    options: SystemOptions,
    ways: readonly EngineWay[],
    loadProgram?: string,
  ): Promise<EngineSystem> {
    const { segmentBytes } = options;
    const endpoints = await freeAddresses(options.nodes);
    const initialCluster = endpoints.map((address, at) => `${at + 1}=${address}`).join(",");
    // One node alone is what a directory and nothing else makes: it has no network, unless it is asked
    // from elsewhere.
    const isAlone = options.nodes === 1 && ways.every((way) => way === "embedded");
    const cluster = isAlone ? {} : { initialCluster };
    const etcd = ways.includes("etcd's client");
    const isServer = ways.every(isRemoteWay);
    const members = await Promise.all(
      endpoints.map((_, at) => {
        const nodeId = at + 1;
        const dataDir = join(options.folder, `node-${nodeId}`);
        const place = { nodeId, ...cluster, dataDir };
        const target: Target = { kind: "member", ...place, segmentBytes, etcd, isServer };
        return startLoadProcess(`node-${nodeId}`, target, options);
      }),
    );
    try {
      const client = ways.includes("client")
        ? await startLoadProcess("client", { kind: "client", endpoints }, options)
        : undefined;
      const goWay = ways.find(isGoWay);
      const go =
        loadProgram === undefined || goWay === undefined
          ? undefined
          : new GoCallers(loadProgram, goWays[goWay], endpoints, options);
      const system = new EngineSystem(members, client, ways, go);
      await (await system.#leader()).ask({ kind: "fill" });
      return system;
    } catch (error) {
      for (const member of members) member.kill();
      throw error;
    }
  }

  get pids(): readonly number[] {
    const go = this.#go?.pid;
    return [...this.#all.map(({ pid }) => pid), ...(go === undefined ? [] : [go])];
  }

  get nodePids(): readonly number[] {
    return this.#members.map(({ pid }) => pid);
  }

  /** The leader of the last load; its main thread is its event loop. */
  get asked(): CountedProcess | undefined {
    return this.#asked && { pid: this.#asked.pid, threads: "event loop" };
  }

  get subjects(): readonly Subject[] {
    return this.#ways.map((name) => ({
      name,
      // Reads without a promise are what only the process of a node can do.
      takes: ({ operation }) => {
        if (operation === "event") return name !== "Go's gRPC";
        return operation !== "local" || name === "embedded";
      },
      load: (load, durationMs) => this.#load(name, load, durationMs),
    }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#go?.end();
    for (const started of this.#all) await endLoadProcess(started);
  }

  get #all(): readonly LoadProcess[] {
    return this.#client === undefined ? this.#members : [this.#client, ...this.#members];
  }

  async #load(way: EngineWay, load: Load, durationMs: number) {
    const leader = await this.#leader();
    this.#asked = leader;
    const figures = isGoWay(way)
      ? await this.#go!.load(this.#members.indexOf(leader), load, durationMs)
      : await loadOf(this.#choose(way, leader), load, durationMs);
    if ((await this.#leader()) !== leader) throw new LeaderMoved(`the leader moved, ${way}`);
    return figures;
  }

  #choose(way: Exclude<EngineWay, GoWay>, leader: LoadProcess): LoadProcess {
    if (way === "embedded") return leader;
    if (way === "client") return this.#client!;
    return this.#members[(this.#members.indexOf(leader) + 1) % this.#members.length]!;
  }

  /** The member that leads by its own account and that of the others. */
  async #leader(): Promise<LoadProcess> {
    const untilMs = performance.now() + leaderTimeoutMs;
    while (performance.now() < untilMs) {
      const answers = await Promise.all(this.#members.map((each) => each.ask({ kind: "leader" })));
      const named = new Set(answers.map(({ leaderId }) => leaderId));
      const [leaderId] = named;
      if (named.size === 1 && leaderId !== undefined) return this.#members[leaderId - 1]!;
      await pause(leaderPollMs);
    }
    throw new Error(`the members agree on no leader within ${leaderTimeoutMs} ms`);
  }
}
