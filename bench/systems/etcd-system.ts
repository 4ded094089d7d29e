import type { Load } from "../load/load.ts";
import type { CountedProcess } from "../machine/kernel-counts.ts";
import { EtcdLoad } from "./etcd-load.ts";
import { EtcdNodes } from "./etcd-nodes.ts";
import { endLoadProcess, startLoadProcess } from "./start-load-process.ts";
import type { System, SystemOptions } from "./system.ts";

/** An etcd cluster and etcd's own client. That calls only the leader, which spares etcd forwarded calls. */
export class EtcdSystem implements System {
  readonly subject = "etcd, own client";
  readonly #nodes: EtcdNodes;
  readonly #callers: EtcdLoad;

  private constructor(nodes: EtcdNodes, callers: EtcdLoad) {
    this.#nodes = nodes;
    this.#callers = callers;
  }

  /** `loadProgram` is the compiled Go load generator. */
  static async start(options: SystemOptions, loadProgram: string): Promise<EtcdSystem> {
    const nodes = await EtcdNodes.start(options);
    try {
      const { endpoint } = nodes.leader;
      const target = { kind: "etcd3", endpoint } as const;
      const filler = await startLoadProcess("etcd3", target, { ...options, profileDir: undefined });
      await filler.ask({ kind: "fill" }).finally(() => endLoadProcess(filler));
      return new EtcdSystem(nodes, new EtcdLoad(loadProgram, endpoint, options));
    } catch (error) {
      await nodes[Symbol.asyncDispose]();
      throw error;
    }
  }

  get pids(): readonly number[] {
    return [this.#callers.pid, ...this.#nodes.pids];
  }

  get nodePids(): readonly number[] {
    return this.#nodes.pids;
  }

  /** The leader, counting all threads, since etcd has no single event loop. */
  get asked(): CountedProcess {
    return { pid: this.#nodes.leader.pid, threads: "all" };
  }

  load(load: Load, durationMs: number) {
    return this.#callers.load(load, durationMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#callers.end();
    await this.#nodes[Symbol.asyncDispose]();
  }
}
