import { join } from "node:path";
import { setImmediate as yieldOnce } from "node:timers/promises";
import type { EngineClient } from "d-engine";
import type { Redlock } from "d-engine/adapters/redlock";
import { loadBuild } from "./load-build.ts";
import { peer } from "./peer-packages.ts";
import type { PeerOperation, PeerTarget } from "./peer-requests.ts";

/** Each operation takes the name of its key or lock. */
export type Operations = Readonly<Record<PeerOperation, (name: string) => unknown>>;

const ttlMs = 10_000;
const jobSlots = 64;

/** Opens a store that syncs each write before it responds. Puts write `value`. */
export async function openStore(target: PeerTarget, value: string): Promise<Operations> {
  if (target.kind === "valkey") return openValkey(target.port, value);
  if (target.kind === "sqlite") return openSqlite(target.folder, value);
  const { checkout } = target;
  const { SharedEngine } = loadBuild("d-engine", checkout);
  const { withLock } = loadBuild("d-engine/coordination", checkout);
  const client = (await SharedEngine.start(target.folder)).client();
  const redlock = new (loadBuild("d-engine/adapters/redlock", checkout).Redlock)(client);
  let runJob: (() => Promise<unknown>) | undefined;
  return {
    get: (key) => client.getString(key),
    put: (key) => client.put(key, value),
    withLock: (name) => withLock(client, name, () => undefined),
    redlock: async (name) => (await redlock.acquire([name], ttlMs)).release(),
    "one lock": (name) => withLock(client, name, () => yieldOnce()),
    job: () => {
      runJob ??= startWorker(client, checkout, value);
      return runJob();
    },
  };
}

/** Returns a function that adds a job and waits for its result. */
function startWorker(client: EngineClient, checkout: string | undefined, data: string) {
  const jobs = loadBuild("d-engine/jobs", checkout).queue<string>(client, "bench");
  jobs.work(() => undefined, { concurrency: jobSlots });
  return async () => await jobs.result((await jobs.add(data)).id);
}

function noJobs(): never {
  throw new Error("only d-engine runs jobs in this benchmark");
}

interface Redis {
  get(key: string): Promise<unknown>;
  set(key: string, value: string): Promise<unknown>;
}

function openValkey(port: number, value: string): Operations {
  const redis = new (peer<new (port: number, host: string) => Redis>("ioredis"))(port, "127.0.0.1");
  type TheirRedlock = new (clients: Redis[], settings: object) => Pick<Redlock, "acquire">;
  // With redlock's default delay of 200 ms, a contended lock would mostly be free.
  const settings = { retryCount: -1, retryDelay: 1, retryJitter: 0 };
  const redlock = new (peer<{ default: TheirRedlock }>("redlock").default)([redis], settings);
  const lock = async (name: string) => (await redlock.acquire([name], ttlMs)).release();
  return {
    get: (key) => redis.get(key),
    put: (key) => redis.set(key, value),
    withLock: lock,
    redlock: lock,
    "one lock": async (name) => {
      const held = await redlock.acquire([name], ttlMs);
      await yieldOnce();
      await held.release();
    },
    job: noJobs,
  };
}

interface Database {
  exec(sql: string): void;
  prepare(sql: string): Record<"run" | "get", (...values: unknown[]) => unknown>;
  close(): void;
}

/** Opens a SQLite database in `folder` that syncs each commit. */
export function openDatabase(folder: string): Database {
  const db = new (peer<new (file: string) => Database>("better-sqlite3"))(join(folder, "db"));
  db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
  return db;
}

/** SQLite's calls are synchronous, so its callers never overlap and its locks are never contended. */
function openSqlite(folder: string, value: string): Operations {
  const db = openDatabase(folder);
  db.exec(`CREATE TABLE entries (key PRIMARY KEY, value) WITHOUT ROWID;
    CREATE TABLE locks (name PRIMARY KEY, expires) WITHOUT ROWID`);
  const get = db.prepare("SELECT value FROM entries WHERE key = ?");
  const put = db.prepare("REPLACE INTO entries VALUES (?, ?)");
  const acquire = db.prepare("INSERT INTO locks VALUES (?, ?)");
  const release = db.prepare("DELETE FROM locks WHERE name = ?");
  const lock = (name: string): void => {
    acquire.run(name, Date.now() + ttlMs);
    release.run(name);
  };
  let puts = 0;
  return {
    get: (key) => get.get(key),
    // SQLite skips the write if a row does not change.
    put: (key) => put.run(key, String(puts++).padEnd(value.length)),
    withLock: lock,
    redlock: lock,
    "one lock": lock,
    job: noJobs,
  };
}
