import { systemOptions } from "../compare.ts";
import type { ScenarioContext } from "../scenarios/scenario.ts";
import { etcdVersion } from "./etcd-nodes.ts";
import { EtcdSystem } from "./etcd-system.ts";
import type { SubjectName, System } from "./system.ts";

/** The key limit for etcd. Filling more would take longer than the measurement. */
const etcdKeysMax = 10_000;

/** The subjects that serve as references for each load that they ran. */
export const LIMITS: readonly SubjectName[] = ["raw limit", "etcd, own client", "etcd, etcd3"];

/** The third-party systems requested with `--compare`, with the same node count as ours. */
export class Others implements AsyncDisposable {
  readonly systems: System[] = [];
  readonly notes: string[] = [];

  static async start(
    context: ScenarioContext,
    size: { readonly nodes: 1 | 3; readonly keys: number },
  ): Promise<Others> {
    const others = new Others();
    try {
      if (context.compare.etcd) await others.#startEtcd(context, size);
      return others;
    } catch (error) {
      await others[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const system of this.systems) await system[Symbol.asyncDispose]();
  }

  async #startEtcd(context: ScenarioContext, size: { nodes: 1 | 3; keys: number }): Promise<void> {
    const version = etcdVersion();
    context.progress(`starting etcd ${version}`);
    const keys = Math.min(etcdKeysMax, size.keys);
    const options = systemOptions(context, { name: "etcd", ...size, keys });
    this.systems.push(await EtcdSystem.start(options, context.compare.etcdLoad));
    this.notes.push(
      `etcd ${version} ran with default settings and ${keys} keys, and its clients called the leader.`,
    );
  }
}
