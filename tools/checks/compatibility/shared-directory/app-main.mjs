/**
 * An application process that uses the public API of the checkout given as its argument. It runs
 * the commands that its parent sends; see `app-process.ts`.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { serveCalls } from "../../../harness/serve-calls.ts";
import { openQueues } from "./app-queues.mjs";
import { openMixedQueue } from "./app-steps.mjs";

const [checkout = ""] = process.argv.slice(2);
// At the root, "d-engine" is the published package.
const require = createRequire(join(checkout, "package.json"));
/** @type {typeof import("d-engine")} */
const { EmbeddedEngine, SharedEngine } = require("d-engine");
/** @type {typeof import("d-engine/coordination")} */
const { acquireLock, channel, counter, tryLock } = require("d-engine/coordination");
/** @type {typeof import("d-engine/jobs")} */
const { queue } = require("d-engine/jobs");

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
/** @type {AsyncIterable<import("d-engine/coordination").ChannelEvent<unknown>>} */
let subscription;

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
  /** @param {string} dataDir @param {{ mayHost?: boolean, backupTo?: string }} [options] */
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
  /** @param {string} message */
  publish: (message) => channel(client, "news").publish(message),
  async subscribe() {
    subscription = await channel(client, "news").subscribe();
  },
  /** Returns the first messages of the subscription, and ends it. @param {number} count */
  async receive(count) {
    const messages = [];
    for await (const event of subscription) {
      if (messages.push(event.kind === "message" ? event.value : event.kind) === count) break;
    }
    return messages;
  },
  /** Opens the queues, without starting a worker. */
  async openQueues() {
    const { bullmqBackend } = require("d-engine/adapters/bullmq");
    queues = openQueues({ queue, bullmqBackend, bullmq: require("bullmq") }, client);
  },
  /** @param {Library} library @param {readonly { id: string, data: object }[]} jobs */
  addJobs: async (library, jobs) => void (await queues[library].add(jobs)),
  /** Adds jobs to a queue without workers. The second is added in an exchange. */
  async addToOtherQueue() {
    const other = queue(client, "other");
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
    mixed ??= openMixedQueue(queue, client);
    return /** @type {unknown} */ (await Reflect.apply(mixed[method], mixed, args));
  },
  hasBackups: async () => (await engine.admin.status()).backups !== undefined,
  close: () => engine.close(),
};

serveCalls([commands]);
// Do not outlive a test runner that was killed.
process.on("disconnect", () => process.exit());
