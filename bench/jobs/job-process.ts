/** A store, producer or worker of the job benchmark. */
import { setTimeout as delay } from "node:timers/promises";
import { EmbeddedEngine, type Engine, SharedEngine } from "d-engine";
import { connect, type EngineClient } from "d-engine/client";
import type { QueueSettings } from "d-engine/jobs";
import type { Redis } from "ioredis";
import { answerRequests } from "../asked-process.js";
import { memoryInUse } from "../load/memory.js";
import { openStore } from "../peers/open-store.js";
import {
  type ColdCall,
  type JobRequest,
  machineMs,
  PAYLOAD_BYTES,
  type Store,
  type Subject,
} from "./job-calls.js";
import {
  type BenchQueue,
  type BenchWorker,
  openOwnQueue,
  type Payload,
  type WorkSettings,
} from "./open-queue.js";
import { openSqliteQueue } from "./open-sqlite-queue.js";

const fillBatch = 500;
const fillConcurrency = 4;

let engine: Engine | undefined;
let client: EngineClient | undefined;
let redis: Redis | undefined;
let joined: Store;
let jobs: BenchQueue;
let worker: BenchWorker;
/** When each handler of the current worker started, and how long after its `add`. */
let runs: { startedMs: number; waitedMs: number }[] = [];
let added = 0;

/** Returns data whose JSON has `PAYLOAD_BYTES` bytes. */
function payload(): Payload {
  const addedMs = machineMs();
  const overhead = JSON.stringify({ addedMs, text: "" }).length;
  return { addedMs, text: "x".repeat(PAYLOAD_BYTES - overhead) };
}

/** Returns a function that adds a job, and resolves when this process runs it. */
async function jobCaller(): Promise<() => Promise<unknown>> {
  let onRun: () => void;
  worker = jobs.work(async () => onRun(), { slots: 1 });
  return () =>
    new Promise<void>((resolve, reject) => {
      onRun = resolve;
      jobs.add(payload()).catch(reject);
    });
}

async function storeCaller(call: "put" | "lock"): Promise<() => unknown> {
  if (joined.kind === "cluster") throw new Error("cold calls are measured on one machine");
  const target =
    joined.kind !== "directory" ? joined : ({ kind: "d-engine", folder: joined.dataDir } as const);
  const { put, withLock } = await openStore(target, "x".repeat(PAYLOAD_BYTES));
  return () => (call === "put" ? put : withLock)("key");
}

const calls = {
  async join(store: Store): Promise<void> {
    joined = store;
    if (store.kind === "valkey")
      redis = new (await import("ioredis")).Redis(store.port, "127.0.0.1");
    else if (store.kind === "cluster") client = await connect(store.addresses);
    else if (store.kind === "directory") {
      engine = await SharedEngine.start({ dataDir: store.dataDir, mayHost: store.mayHost });
      client = engine.client();
    }
  },

  async startMember(dataDir: string, nodeId: number, initialCluster: string): Promise<void> {
    engine = await EmbeddedEngine.start({ dataDir, nodeId, initialCluster });
    await engine.waitReady({ timeoutMs: 30_000 });
  },

  async open(subject: Subject, name: string): Promise<void> {
    if (subject === "queue()") jobs = openOwnQueue(client!, name);
    else if (joined.kind === "sqlite") jobs = await openSqliteQueue(joined.folder, name);
    else {
      // BullMQ takes long to load, and most processes do not need it.
      const { openBullQueue } = await import("./open-bull-queue.js");
      jobs = openBullQueue(client ?? redis!.options.port!, name);
    }
  },

  async configure(config: QueueSettings): Promise<void> {
    await jobs.configure(config);
  },

  /** Adds `count` jobs, spread evenly over `groups` groups unless that is 0. */
  async fill(count: number, groups = 0): Promise<void> {
    const end = added + count;
    const next = () => {
      const number = added++;
      return { data: payload(), ...(groups === 0 ? {} : { group: `group-${number % groups}` }) };
    };
    const addBatches = async (): Promise<void> => {
      while (added < end) {
        await jobs.addMany(Array.from({ length: Math.min(fillBatch, end - added) }, next));
      }
    };
    // Concurrent batches would compete for the same groups.
    await Promise.all(Array.from({ length: groups === 0 ? fillConcurrency : 1 }, addBatches));
  },

  /** Alternates single adds and puts, each after `gapMs` of rest. Returns the puts' durations. */
  async trickle(count: number, gapMs: number): Promise<number[]> {
    const value = "x".repeat(PAYLOAD_BYTES);
    const putsMs: number[] = [];
    while (putsMs.length < count) {
      await delay(gapMs);
      await jobs.add(payload());
      await delay(gapMs);
      const beganMs = machineMs();
      await (client?.put("key", value) ?? redis!.set("key", value));
      putsMs.push(machineMs() - beganMs);
    }
    return putsMs;
  },

  /** Makes `count` calls, one every `gapMs`. Returns their durations, or for jobs the time to the handler. */
  async callSlowly(call: ColdCall, count: number, gapMs: number): Promise<number[]> {
    const makeCall = await (call === "job" ? jobCaller() : storeCaller(call));
    const timesMs: number[] = [];
    await delay(10 * gapMs);
    while (timesMs.length < count) {
      const beganMs = machineMs();
      await makeCall();
      timesMs.push(machineMs() - beganMs);
      await delay(gapMs);
    }
    return timesMs;
  },

  /** Starts a worker. Its handler returns at once, or never if `hangs` is set. */
  async work(settings: WorkSettings, hangs = false): Promise<void> {
    runs = [];
    worker = jobs.work(async ({ addedMs }) => {
      const startedMs = machineMs();
      runs.push({ startedMs, waitedMs: startedMs - addedMs });
      if (hangs) await new Promise(() => undefined);
    }, settings);
  },

  /** Runs at least `count` jobs and leaves the others waiting. Returns how many ran. */
  async workOff(count: number, settings: WorkSettings): Promise<number> {
    let ran = 0;
    await new Promise<void>((resolve) => {
      worker = jobs.work(async () => {
        if (++ran === count) resolve();
      }, settings);
    });
    await worker.close();
    return ran;
  },

  runCount: async () => runs.length,

  async stop() {
    await worker.close();
    return runs;
  },

  async cpuMicros(): Promise<number> {
    const { user, system } = process.cpuUsage();
    return user + system;
  },

  /** Returns the memory in use by Valkey if this process is its client, and otherwise its own. */
  async storeBytes(): Promise<number> {
    if (redis !== undefined)
      return Number(/used_memory:(\d+)/.exec(await redis.info("memory"))![1]);
    const { heapBytes, arrayBytes } = await memoryInUse();
    return heapBytes + arrayBytes;
  },
};

export type JobCalls = typeof calls;

answerRequests<JobRequest, unknown>(({ name, args }) => Reflect.apply(calls[name], calls, args));
