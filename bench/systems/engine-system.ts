import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { freeAddresses } from "../../tools/harness/index.ts";
import type { Load } from "../load/load.ts";
import type { CountedProcess } from "../machine/kernel-counts.ts";
import { GoCallers } from "./go-callers.ts";
import type { Target } from "./load-requests.ts";
import {
  endLoadProcess,
  type LoadProcess,
  loadOf,
  startLoadProcess,
} from "./start-load-process.ts";
import type { Subject, SubjectName, System, SystemOptions } from "./system.ts";

const leaderTimeoutMs = 60_000;
const leaderPollMs = 20;

/** Thrown if the leader changed during a load. */
export class LeaderMoved extends Error {
  override readonly name = "LeaderMoved";
}

/** The ways in which a scenario can call the engine. */
export type EngineSubject = Extract<
  SubjectName,
  "embedded" | "embedded, follower" | "client" | GoSubject
>;

/** The subjects that use the Go load generator, and the API that each speaks. */
const goApis = { "Go's gRPC": "d-engine", "etcd's client": "etcd" } as const;
type GoSubject = keyof typeof goApis;

export function isGoSubject(way: SubjectName): way is GoSubject {
  return way in goApis;
}

/** Whether the callers run outside the nodes' processes. */
export function isRemoteSubject(way: EngineSubject): boolean {
  return way === "client" || isGoSubject(way);
}

/**
 * Runs one process per node, each with an embedded engine and its callers. Remote subjects (the
 * TypeScript client, Go's gRPC library or etcd's client) get an additional process that calls the
 * nodes over loopback.
 */
export class EngineSystem implements System {
  readonly #members: readonly LoadProcess[];
  readonly #client: LoadProcess | undefined;
  readonly #ways: readonly EngineSubject[];
  readonly #go: GoCallers | undefined;
  #asked: LoadProcess | undefined;

  private constructor(
    members: readonly LoadProcess[],
    client: LoadProcess | undefined,
    ways: readonly EngineSubject[],
    go: GoCallers | undefined,
  ) {
    this.#members = members;
    this.#client = client;
    this.#ways = ways;
    this.#go = go;
  }

  /** `loadProgram` is the Go load generator. At most one of `ways` may use it. */
  static async start(
    options: SystemOptions,
    ways: readonly EngineSubject[],
    loadProgram?: string,
  ): Promise<EngineSystem> {
    const { segmentBytes } = options;
    const endpoints = await freeAddresses(options.nodes);
    const initialCluster = endpoints.map((address, at) => `${at + 1}=${address}`).join(",");
    // A single node with only embedded callers runs without a network listener.
    const isAlone = options.nodes === 1 && ways.every((way) => way === "embedded");
    const cluster = isAlone ? {} : { initialCluster };
    const etcd = ways.includes("etcd's client");
    const isServer = ways.every(isRemoteSubject);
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
      const goSubject = ways.find(isGoSubject);
      const go =
        loadProgram === undefined || goSubject === undefined
          ? undefined
          : new GoCallers(loadProgram, goApis[goSubject], endpoints, options);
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

  /** The process that was the leader during the last load. */
  get asked(): CountedProcess | undefined {
    return this.#asked && { pid: this.#asked.pid, threads: "event loop" };
  }

  get subjects(): readonly Subject[] {
    return this.#ways.map((name) => ({
      name,
      // Synchronous local reads are possible only in the node's own process.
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

  async #load(way: EngineSubject, load: Load, durationMs: number) {
    const leader = await this.#leader();
    this.#asked = leader;
    const figures = isGoSubject(way)
      ? await this.#go!.load(this.#members.indexOf(leader), load, durationMs)
      : await loadOf(this.#choose(way, leader), load, durationMs);
    if ((await this.#leader()) !== leader)
      throw new LeaderMoved(`the leader changed during the load (${way})`);
    return figures;
  }

  #choose(way: Exclude<EngineSubject, GoSubject>, leader: LoadProcess): LoadProcess {
    if (way === "embedded") return leader;
    if (way === "client") return this.#client!;
    return this.#members[(this.#members.indexOf(leader) + 1) % this.#members.length]!;
  }

  /** Waits until all members agree on a leader, and returns it. */
  async #leader(): Promise<LoadProcess> {
    const untilMs = performance.now() + leaderTimeoutMs;
    while (performance.now() < untilMs) {
      const answers = await Promise.all(this.#members.map((each) => each.ask({ kind: "leader" })));
      const named = new Set(answers.map(({ leaderId }) => leaderId));
      const [leaderId] = named;
      if (named.size === 1 && leaderId !== undefined) return this.#members[leaderId - 1]!;
      await pause(leaderPollMs);
    }
    throw new Error(`the members did not agree on a leader within ${leaderTimeoutMs} ms`);
  }
}
