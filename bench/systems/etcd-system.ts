import type { Load } from "../load/load.ts";
import type { CountedProcess } from "../machine/kernel-counts.ts";
import { EtcdLoad, findEtcdLoad } from "./etcd-load.ts";
import { EtcdNodes } from "./etcd-nodes.ts";
import {
  endLoadProcess,
  type LoadProcess,
  loadOf,
  startLoadProcess,
} from "./start-load-process.ts";
import type { Subject, System, SystemOptions } from "./system.ts";

/** etcd has no lease reads: its leader confirms every linearizable read with a quorum. */
const operations: readonly Load["operation"][] = ["put", "linearizable", "eventual"];

interface Loads {
  readonly etcd3: LoadProcess;
  readonly own: EtcdLoad | undefined;
}

/**
 * An etcd cluster with two load processes: the npm client `etcd3` and etcd's own client. Both
 * connect only to the leader, which favors etcd by avoiding forwarded calls.
 */
export class EtcdSystem implements System {
  readonly #nodes: EtcdNodes;
  readonly #loads: Loads;

  private constructor(nodes: EtcdNodes, loads: Loads) {
    this.#nodes = nodes;
    this.#loads = loads;
  }

  /** `loadProgram` is the compiled Go load generator. If omitted, it is built. */
  static async start(options: SystemOptions, loadProgram?: string): Promise<EtcdSystem> {
    const { keys, valueBytes, folder, progress } = options;
    const found = findEtcdLoad(loadProgram, folder);
    if ("missing" in found) progress(`skipping etcd's own client: ${found.missing}`);
    const nodes = await EtcdNodes.start(options);
    try {
      const { endpoint } = nodes.leader;
      const target = { kind: "etcd3", endpoint } as const;
      const etcd3 = await startLoadProcess("etcd3", target, { ...options, profileDir: undefined });
      await etcd3.ask({ kind: "fill" });
      const own =
        "program" in found
          ? new EtcdLoad(found.program, "etcd", endpoint, { keys, valueBytes })
          : undefined;
      return new EtcdSystem(nodes, { etcd3, own });
    } catch (error) {
      await nodes[Symbol.asyncDispose]();
      throw error;
    }
  }

  get pids(): readonly number[] {
    const { etcd3, own } = this.#loads;
    const loads = own === undefined ? [etcd3.pid] : [etcd3.pid, own.pid];
    return [...loads, ...this.#nodes.pids];
  }

  get nodePids(): readonly number[] {
    return this.#nodes.pids;
  }

  /** The leader, counting all threads, since etcd has no single event loop. */
  get asked(): CountedProcess {
    return { pid: this.#nodes.leader.pid, threads: "all" };
  }

  get subjects(): readonly Subject[] {
    const { etcd3, own } = this.#loads;
    const takes: Subject["takes"] = ({ operation }) => operations.includes(operation);
    const throughEtcd3: Subject = {
      name: "etcd, etcd3",
      takes,
      load: (load, durationMs) => loadOf(etcd3, load, durationMs),
    };
    if (own === undefined) return [throughEtcd3];
    const load: Subject["load"] = (...settings) => own.load(...settings);
    const takesAll: Subject["takes"] = (load) => load.operation === "event" || takes(load);
    return [{ name: "etcd, own client", takes: takesAll, load }, throughEtcd3];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { etcd3, own } = this.#loads;
    own?.end();
    await endLoadProcess(etcd3);
    await this.#nodes[Symbol.asyncDispose]();
  }
}
