import { randomBytes } from "node:crypto";
import { setImmediate as yieldOnce } from "node:timers/promises";
import type { TxnStep } from "d-engine";
import { loadBuild } from "../peers/load-build.ts";
import { openDatabase } from "../peers/open-store.ts";

export type RecordTarget =
  | { readonly kind: "d-engine"; readonly folder: string }
  | { readonly kind: "sqlite"; readonly folder: string }
  | { readonly kind: "etcd"; readonly endpoint: string };

/** The calls that all stores have in common. Each write is durable when it resolves. */
export interface Records {
  get(key: string): Promise<unknown>;
  put(key: string): Promise<unknown>;
  /** One transaction. */
  putAll(keys: readonly string[]): Promise<unknown>;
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
  const { SharedEngine } = loadBuild("d-engine", undefined);
  // The default cache would depend on the machine.
  const engine = await SharedEngine.start(target.folder, {
    requestTimeoutMs,
    cacheBytes: 32 * 2 ** 20,
  });
  const client = engine.client();
  const transact = (steps: readonly TxnStep[]) =>
    client
      .txn()
      .then(...steps)
      .commit();
  return {
    get: (key) => client.get(key),
    put: (key) => client.put(key, value()),
    putAll: (keys) => transact(keys.map((key) => ({ kind: "put", key, value: value() }))),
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
  const putAll = (keys: readonly string[]) => {
    db.exec("BEGIN");
    for (const key of keys) put.run(key, value());
    db.exec("COMMIT");
    // A long load must not keep the process from its timers and its parent's messages.
    return yieldOnce();
  };
  return {
    get: async (key) => get.get(key),
    put: async (key) => put.run(key, value()),
    putAll,
    close: async () => db.close(),
  };
}
