// Runs an engine that the parent process drives over IPC. See `engine-process.ts`.

import { closeSync, openSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { reportedError, serveCalls } from "../../../harness/serve-calls.ts";

const options = JSON.parse(process.argv[2] ?? "{}");
if (options.platform) Object.defineProperty(process, "platform", { value: options.platform });
if (options.clockShiftMs) {
  const now = Date.now;
  Date.now = () => now() + options.clockShiftMs;
}
const { EmbeddedEngine, SharedEngine, ThreadedEngine } = await import("d-engine");
const { acquireLock } = await import("d-engine/coordination");

/** @param {object} message */
const send = (message) => process.connected && process.send?.(message);
/** The system-wide monotonic clock. */
const nowMs = () => Number(process.hrtime.bigint() / 1_000n) / 1_000;

/** @type {any} */
let engine;
/** @type {any} */
let client;
/** @type {number[]} */
const descriptors = [];
let isWriting = false;

/** Journals each acknowledged write immediately, so that a kill loses at most one line. */
async function write(/** @type {string} */ prefix, /** @type {number} */ journal) {
  for (let count = 0; isWriting; count++) {
    const [key, beganMs] = [`${prefix}/${count}`, nowMs()];
    const result = await client.put(key, "x".repeat(500)).catch(reportedError);
    if (result.revision) writeSync(journal, `${key} ${result.revision} ${beganMs}\n`);
    await sleep(5);
  }
}

/** @type {Record<string, (...args: any[]) => unknown>} */
const operations = {
  async start() {
    const log = (/** @type {string} */ line) => send({ line });
    const settings = { ...options.settings, logger: { info: log, warn: log, error: log } };
    const engines = { shared: SharedEngine, embedded: EmbeddedEngine, threaded: ThreadedEngine };
    const Engine = engines[/** @type {keyof typeof engines} */ (options.kind ?? "shared")];
    engine = await Engine.start(options.dataDir, settings);
    client = engine.client();
    engine.closed.then((/** @type {unknown} */ error) => {
      isWriting = false;
      send({ closed: error ? reportedError(error) : {}, atMs: nowMs() });
    });
  },
  hostPid: () => engine.host?.pid,
  saveSnapshot: () => engine.admin.saveSnapshot().then(() => undefined),
  put: async (key, value, timeoutMs) => (await client.put(key, value, { timeoutMs })).revision,
  get: (key) => client.getString(key),
  async versions() {
    const versions = [];
    for await (const { entries } of client.pages({ prefix: "" }, { keysOnly: true })) {
      for (const { key, version } of entries) versions.push([Buffer.from(key).toString(), version]);
    }
    return versions;
  },
  async lock(name, timeoutMs) {
    // A test would time out before this lease expires.
    const held = await acquireLock(client, name, { ttlMs: 300_000, timeoutMs });
    held.signal.addEventListener("abort", () => send({ lostLock: name }));
  },
  startWriting(prefix, journal) {
    isWriting = true;
    void write(prefix, openSync(journal, "a"));
  },
  exhaustDescriptors() {
    try {
      for (;;) descriptors.push(openSync("/dev/null", "r"));
    } catch (error) {
      if (reportedError(error).code !== "EMFILE") throw error;
    }
  },
  freeDescriptors() {
    for (const descriptor of descriptors.splice(0)) closeSync(descriptor);
  },
  close: () => engine.close(),
  exit: () => process.exit(),
};

// A hosting engine must not outlive the run that started it.
process.on("disconnect", () => {
  if (isWriting) process.exit();
});
serveCalls([operations]);
