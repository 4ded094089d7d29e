import { randomBytes } from "node:crypto";
import { setImmediate as yieldOnce } from "node:timers/promises";
import type { TxnStep } from "d-engine";
import { loadBuild } from "../peers/load-build.ts";
import { openDatabase } from "../peers/open-store.ts";

export type RecordTarget =
  | { readonly kind: "d-engine"; readonly folder: string; readonly checkout: string | undefined }
  | { readonly kind: "sqlite"; readonly folder: string }
  | { readonly kind: "etcd"; readonly endpoint: string };

/** The calls that all stores have in common. Each write is durable when it resolves. */
export interface Records {
  get(key: string): Promise<unknown>;
  put(key: string): Promise<unknown>;
  /** Each of these three is one transaction. A store without queues keeps a job as one record. */
  putAll(keys: readonly string[]): Promise<unknown>;
  deleteAll(keys: readonly string[]): Promise<unknown>;
  addJobs(keys: readonly string[]): Promise<unknown>;
  /** Does what an operator must do before the store gives back free space. */
  reclaim(): Promise<unknown>;
  close(): Promise<unknown>;
}

/** Long enough for the slowest takeover to be measured. */
const requestTimeoutMs = 120_000;

/** Opens a store whose writes have random values of `valueBytes`. */
export async function openRecords(target: RecordTarget, valueBytes: number): Promise<Records> {
  const pool = randomBytes(2 ** 20 + valueBytes);
  const value = (): Buffer => {
    const from = Math.floor(Math.random() * 2 ** 20);
    return pool.subarray(from, from + valueBytes);
  };
  if (target.kind === "sqlite") return openSqlite(target.folder, value);
  if (target.kind === "etcd") return await openEtcd(target.endpoint, value);
  const { SharedEngine, ENGINE_DEFAULTS } = loadBuild("d-engine", target.checkout);
  // The default would depend on the machine. A baseline that keeps its data in memory has no cache.
  const cache = "cacheBytes" in ENGINE_DEFAULTS ? { cacheBytes: 32 * 2 ** 20 } : {};
  const engine = await SharedEngine.start(target.folder, { requestTimeoutMs, ...cache });
  const client = engine.client();
  const transact = (steps: readonly TxnStep[]) =>
    client
      .txn()
      .then(...steps)
      .commit();
  const job = () => ({ data: value().toString("hex", 0, valueBytes / 2) });
  return {
    get: (key) => client.get(key),
    put: (key) => client.put(key, value()),
    putAll: (keys) => transact(keys.map((key) => ({ kind: "put", key, value: value() }))),
    deleteAll: (keys) => transact(keys.map((key) => ({ kind: "delete", keys: key }))),
    addJobs: (keys) =>
      loadBuild("d-engine/jobs", target.checkout).queue(client, "size").addMany(keys.map(job)),
    reclaim: async () => undefined,
    close: () => engine.close(),
  };
}

async function openEtcd(endpoint: string, value: () => Buffer): Promise<Records> {
  // Loaded here, so that it does not count as memory of the other stores.
  const { Etcd3 } = await import("etcd3");
  const client = new Etcd3({ hosts: endpoint });
  const { kv } = client;
  const entry = (key: string) => ({ key: Buffer.from(key), value: value() });
  const putAll = (keys: readonly string[]) =>
    kv.txn({ success: keys.map((key) => ({ request_put: entry(key) })) });
  return {
    get: async (key) => (await kv.range({ key: Buffer.from(key) })).kvs[0],
    put: (key) => kv.put(entry(key)),
    putAll,
    deleteAll: (keys) =>
      kv.txn({ success: keys.map((key) => ({ request_delete_range: { key: Buffer.from(key) } })) }),
    addJobs: putAll,
    reclaim: async () => {
      const { header } = await client.maintenance.status();
      await kv.compact({ revision: header.revision, physical: true });
      await client.maintenance.defragment();
    },
    close: async () => client.close(),
  };
}

function openSqlite(folder: string, value: () => Buffer): Records {
  const db = openDatabase(folder);
  // Without a rowid, each larger row would take an overflow page of its own.
  const layout = value().length < 1_000 ? "WITHOUT ROWID" : "";
  db.exec(`CREATE TABLE IF NOT EXISTS entries (key PRIMARY KEY, value) ${layout}`);
  const get = db.prepare("SELECT value FROM entries WHERE key = ?");
  const put = db.prepare(
    "INSERT INTO entries VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value",
  );
  const remove = db.prepare("DELETE FROM entries WHERE key = ?");
  const transaction = (change: (key: string) => unknown) => (keys: readonly string[]) => {
    db.exec("BEGIN");
    for (const key of keys) change(key);
    db.exec("COMMIT");
    // A long load must not keep the process from its timers and its parent's messages.
    return yieldOnce();
  };
  const putAll = transaction((key) => put.run(key, value()));
  return {
    get: async (key) => get.get(key),
    put: async (key) => put.run(key, value()),
    putAll,
    deleteAll: transaction((key) => remove.run(key)),
    addJobs: putAll,
    reclaim: async () => db.exec("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)"),
    close: async () => db.close(),
  };
}
