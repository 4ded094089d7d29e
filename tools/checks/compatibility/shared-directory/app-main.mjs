/**
 * An application process that uses the public API of the checkout given as its argument. It runs
 * the commands that its parent sends; see `app-process.ts`.
 */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { serveCalls } from "../../../harness/serve-calls.ts";
import { openQueues } from "./app-queues.mjs";
import { openMixedQueue } from "./app-steps.mjs";

const [checkout = ""] = process.argv.slice(2);
// At the root, "d-engine" is the published package. 0.1.0 had only workspaces, which `tools` sees.
const hasLib = existsSync(join(checkout, "lib", "index.cjs"));
const require = createRequire(join(checkout, hasLib ? "." : "tools", "package.json"));
/** @param {string} name */
const load = (name) => (hasLib ? require(name) : import(pathToFileURL(require.resolve(name)).href));
/** @type {typeof import("d-engine")} */
const { EmbeddedEngine, SharedEngine } = await load("d-engine");
/** @type {typeof import("../../../../src/coordination/index.ts")} */
const { acquireLock, channel, counter, tryLock } = await load(
  `${hasLib ? "" : "@"}d-engine/coordination`,
);

/** @typedef {keyof ReturnType<typeof openQueues>} Library */

/** Small segments keep startup fast. */
const settings = { segmentBytes: 4 * 1024 * 1024 };
/** Long enough for a call to outlast a takeover, even on a busy machine. */
const patience = { timeoutMs: 50_000 };
/** Far longer than a test, so a lock never changes hands by expiring. */
const lockTtlMs = 3_600_000;

/** @type {import("d-engine").EmbeddedEngine | import("d-engine").SharedEngine} */
let engine;
/** @type {import("d-engine").EngineClient} */
let client;
let isWriting = false;
let writing = Promise.resolve();
/** @type {ReturnType<typeof openQueues>} */
let queues;
/** @type {ReturnType<typeof openMixedQueue> | undefined} */
let mixed;

/** @param {object} message */
const send = (message) => process.send?.(message);

/** @param {import("d-engine").SharedEngine} shared */
async function reportHosting(shared) {
  for await (const host of shared.hostChanges()) {
    if (host?.isSelf) send({ hostingSinceNs: String(process.hrtime.bigint()) });
  }
}

async function write() {
  for (let count = 0; isWriting; count++) {
    const key = `load/${process.pid}/${count}`;
    const { revision } = await client.put(key, "written", patience);
    send({ acknowledged: { key, revision } });
  }
}

export const commands = {
  loaded: async () => undefined,
  /** @param {string} dataDir @param {{ mayHost?: boolean, cacheBytes?: number, backupTo?: string }} [options] */
  async startShared(dataDir, options = {}) {
    const shared = await SharedEngine.start(dataDir, { ...settings, ...options });
    [engine, client] = [shared, shared.client()];
    void reportHosting(shared);
  },
  /** @param {string} dataDir */
  async startEmbedded(dataDir) {
    engine = await EmbeddedEngine.start({ ...settings, dataDir });
    client = engine.client();
    await engine.waitReady();
  },
  hostPid: async () => ("host" in engine ? engine.host?.pid : process.pid),
  /** @param {string} key @param {string} value */
  put: async (key, value) => void (await client.put(key, value, patience)),
  /** @param {string} key */
  get: (key) => client.getString(key, patience),
  /** A failed write crashes the process with an unhandled rejection. */
  async startWriting() {
    isWriting = true;
    writing = write();
  },
  async stopWriting() {
    isWriting = false;
    await writing;
  },
  /** Returns every key written by `startWriting`, in any process. */
  async readWrites() {
    const { entries } = await client.range({ prefix: "load/" }, patience);
    return entries.map(({ key, modRevision, version }) => ({
      key: Buffer.from(key).toString(),
      revision: modRevision,
      version,
    }));
  },
  /** Acquires a lock that is never released, and returns its fencing token. @param {string} name */
  lock: async (name) => (await acquireLock(client, name, { ttlMs: lockTtlMs })).token,
  /** @param {string} name */
  async isLocked(name) {
    const lock = await tryLock(client, name);
    await lock?.release();
    return lock === undefined;
  },
  /** Adds 1 to a counter `times` at once, and returns the results. @param {number} times */
  async count(times) {
    const visits = counter(client, "visits");
    const results = await Promise.all(Array.from({ length: times }, () => visits.add()));
    await visits.close();
    return results;
  },
  publish: () => channel(client, "news").publish("hello"),
  subscribe: async () => (await channel(client, "news").subscribe()).close(),
  /** Opens the queues, without starting a worker. Needs 0.3.0. */
  async openQueues() {
    const { queue } = await load("d-engine/jobs");
    const { bullmqBackend } = await load("d-engine/adapters/bullmq");
    queues = openQueues({ queue, bullmqBackend, bullmq: require("bullmq") }, client);
  },
  /** @param {Library} library @param {readonly { id: string, data: object }[]} jobs */
  addJobs: async (library, jobs) => void (await queues[library].add(jobs)),
  /** Adds jobs to a queue without workers. The second is added in an exchange, if the host accepts one. */
  async addToOtherQueue() {
    const other = (await load("d-engine/jobs")).queue(client, "other");
    for (const data of [1, 2]) await other.add(data);
  },
  /** Starts a worker with one slot, whose jobs each wait for `finishJob`. @param {Library} library */
  work: async (library) => queues[library].work(),
  /** Returns the jobs that this process has started. @param {Library} library */
  jobRuns: async (library) => queues[library].runs,
  /** Lets the running job return this process's pid. @param {Library} library */
  finishJob: async (library) => queues[library].finish(),
  /** Returns the results of the completed jobs, by id. @param {Library} library */
  jobResults: (library) => queues[library].results(),
  /** Calls a method of `openMixedQueue`. @param {keyof NonNullable<typeof mixed>} method @param {unknown[]} args */
  async mixed(method, ...args) {
    mixed ??= openMixedQueue((await load("d-engine/jobs")).queue, client);
    return /** @type {unknown} */ (await Reflect.apply(mixed[method], mixed, args));
  },
  hasBackups: async () => (await engine.admin.status()).backups !== undefined,
  saveSnapshot: async () => void (await engine.admin.saveSnapshot()),
  close: () => engine.close(),
};

serveCalls([commands]);
// Do not outlive a test runner that was killed.
process.on("disconnect", () => process.exit());
