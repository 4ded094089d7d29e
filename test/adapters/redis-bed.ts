import { expect, onTestFinished, vi } from "vitest";
import { redisClass } from "../../src/adapters/ioredis/index.ts";
import type { TxnParts } from "../../src/client/api/kv/txn-steps.ts";
import type { EngineClient, TxnResult } from "../../src/client/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";

/** Runs in place of a commit. `commit` sends the transaction, and `claim` asks for a turn. */
type Interceptor = (commit: () => Promise<TxnResult>, claim: unknown) => Promise<TxnResult>;

export const many = (length: number, start = 0) =>
  Array.from({ length }, (_, at) => `m${start + at}`);

/** Starts an engine in memory. `redis` is watched, and `other` acts like another process. */
export async function redisBed(settings = {}) {
  const engine = await EmbeddedEngine.startInMemory(settings);
  onTestFinished(() => engine.close());
  const client = engine.client();
  const { hooks, costOf } = watch(client);
  const Redis = redisClass(client);
  const plain = engine.client();
  const count = async (prefix: string) =>
    (await plain.range({ prefix }, { countOnly: true })).count;
  return {
    ...{ engine, client, Redis, hooks, costOf },
    redis: new Redis(),
    other: new (redisClass(plain))(),
    /** Waits until the store holds this many member records, and no garbage. */
    async expectRecords(records: number) {
      const counts = () => Promise.all([count("redis/0/m/"), count("redis/0/g/")]);
      await expect.poll(counts, { interval: 10, timeout: 60_000 }).toEqual([records, 0]);
    },
  };
}

function watch(client: EngineClient) {
  const hooks: { commit?: Interceptor; afterRead?: (key: string) => unknown } = {};
  let cost = { reads: 0, rows: 0, commits: 0, operations: 0, bytes: 0 };
  const [range, txn] = [client.range.bind(client), client.txn.bind(client)];
  vi.spyOn(client, "range").mockImplementation(async (keys, options) => {
    const page = await range(keys, options);
    const key = String(Object(keys).start ?? keys);
    // The sweeper looks for garbage in its own time.
    if (key !== "redis/0/g/") {
      cost.reads += 1;
      cost.rows += page.entries.length;
      for (const { value } of page.entries) cost.bytes += value.length;
    }
    await hooks.afterRead?.(key);
    return page;
  });
  const of = (parts: TxnParts, claim: never) => ({
    commit() {
      const commit = () => txn().of(parts, claim).commit();
      cost.commits += 1;
      cost.operations += parts.if!.length + parts.then!.length;
      for (const step of parts.then!) cost.bytes += step.kind === "put" ? step.value.length : 0;
      return hooks.commit?.(commit, claim) ?? commit();
    },
  });
  vi.spyOn(client, "txn").mockReturnValue({ of } as never);
  async function costOf(run: () => Promise<unknown>) {
    cost = { reads: 0, rows: 0, commits: 0, operations: 0, bytes: 0 };
    await run();
    return { ...cost };
  }
  return { hooks, costOf };
}
