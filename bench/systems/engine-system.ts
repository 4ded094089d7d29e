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
import type { SubjectName, System, SystemOptions } from "./system.ts";

const leaderTimeoutMs = 60_000;
const leaderPollMs = 20;

/** The clients through which a scenario can call the engine. */
export type EngineSubject = Exclude<SubjectName, "etcd, own client">;

/** Runs one process per node, and another for the TypeScript client or etcd's client. */
export class EngineSystem implements System {
  readonly subject: EngineSubject;
  readonly #members: readonly LoadProcess[];
  readonly #client: LoadProcess | undefined;
  readonly #go: GoCallers | undefined;
  #asked: LoadProcess | undefined;

  private constructor(
    members: readonly LoadProcess[],
    client: LoadProcess | undefined,
    way: EngineSubject,
    go: GoCallers | undefined,
  ) {
    this.#members = members;
    this.#client = client;
    this.subject = way;
    this.#go = go;
  }

  /** `loadProgram` is the Go load generator. etcd's client needs it. */
  static async start(
    options: SystemOptions,
    way: EngineSubject,
    loadProgram?: string,
  ): Promise<EngineSystem> {
    const { segmentBytes } = options;
    const endpoints = await freeAddresses(options.nodes);
    const initialCluster = endpoints.map((address, at) => `${at + 1}=${address}`).join(",");
    const etcd = way === "etcd's client";
    const members = await Promise.all(
      endpoints.map((_, at) => {
        const nodeId = at + 1;
        const dataDir = join(options.folder, `node-${nodeId}`);
        const place = { nodeId, initialCluster, dataDir };
        const target: Target = { kind: "member", ...place, segmentBytes, etcd };
        return startLoadProcess(`node-${nodeId}`, target, options);
      }),
    );
    try {
      const client =
        way === "client"
          ? await startLoadProcess("client", { kind: "client", endpoints }, options)
          : undefined;
      const go = etcd ? new GoCallers(loadProgram!, endpoints, options) : undefined;
      const system = new EngineSystem(members, client, way, go);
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

  async [Symbol.asyncDispose](): Promise<void> {
    this.#go?.end();
    for (const started of this.#all) await endLoadProcess(started);
  }

  get #all(): readonly LoadProcess[] {
    return this.#client === undefined ? this.#members : [this.#client, ...this.#members];
  }

  async load(load: Load, durationMs: number) {
    const leader = await this.#leader();
    this.#asked = leader;
    const figures = this.#go
      ? await this.#go.load(this.#members.indexOf(leader), load, durationMs)
      : await loadOf(this.#client!, load, durationMs);
    if ((await this.#leader()) !== leader) throw new Error("the leader changed during the load");
    return figures;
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
