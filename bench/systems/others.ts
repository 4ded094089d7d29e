import { join } from "node:path";
import { systemOptions } from "../compare.js";
import type { ScenarioContext } from "../scenarios/scenario.js";
import { etcdVersion } from "./etcd-nodes.js";
import { EtcdSystem } from "./etcd-system.js";
import { startProcessSystem } from "./process-system.js";
import type { SubjectName, System } from "./system.js";

/** The key limit for antietcd, which rewrites all keys on every durable put. */
const antietcdKeysMax = 1_000;

/** The key limit for etcd. Filling more would take longer than the measurement. */
const etcdKeysMax = 10_000;

const antietcdNotes = [
  `antietcd rewrites its whole compressed JSON file on every durable put, so it gets at most ${antietcdKeysMax} keys. That is fewer than the others, which favors it.`,
  "In-memory antietcd loses acknowledged writes in a crash. It shows antietcd's upper limit, and is not comparable with the rest.",
];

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
      if (context.compare.antietcd && size.nodes === 1) await others.#startAntietcd(context, size);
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

  async #startAntietcd(context: ScenarioContext, { keys }: { keys: number }): Promise<void> {
    context.progress("starting antietcd");
    const fewer = { nodes: 1, keys: Math.min(antietcdKeysMax, keys) } as const;
    const options = systemOptions(context, { name: "antietcd", ...fewer });
    const durable = { kind: "antietcd", file: join(options.folder, "data.gz") } as const;
    const inMemory = { kind: "antietcd" } as const;
    const operations = ["put", "eventual"] as const;
    for (const [name, target] of [
      ["antietcd, durable", durable],
      ["antietcd, in memory", inMemory],
    ] as const) {
      this.systems.push(await startProcessSystem(name, target, operations, options));
    }
    this.notes.push(...antietcdNotes);
  }
}
