/** A store, producer or worker of the job benchmark. */
import { setTimeout as delay } from "node:timers/promises";
import type { Engine } from "d-engine";
import type { EngineClient } from "d-engine/client";
import type { Redis } from "ioredis";
import { answerRequests } from "../asked-process.ts";
import { loadBuild } from "../peers/load-build.ts";
import { openStore } from "../peers/open-store.ts";
import type { BenchQueue, Closable, JobLoad, Payload, WorkSettings } from "./bench-queue.ts";
import {
  type ColdCall,
  type JobRequest,
  type JobRun,
  machineMs,
  PAYLOAD_BYTES,
  type Store,
} from "./job-calls.ts";
import { openPgBossQueue } from "./open-pg-boss-queue.ts";
import { openOwnQueue } from "./open-queue.ts";
import { openSqliteQueue } from "./open-sqlite-queue.ts";
import { openWorkflowQueue } from "./open-workflow-queue.ts";
import type { Subject } from "./subjects.ts";

const fillBatch = 500;
const fillConcurrency = 4;

let engine: Engine | undefined;
let client: EngineClient | undefined;
let redis: Redis | undefined;
let joined: Store;
let jobs: BenchQueue;
let worker: Closable;
let schedules: Closable;
/** The runs of the current worker. */
let runs: JobRun[] = [];
let added = 0;

/** Returns data whose JSON has `PAYLOAD_BYTES` bytes. */
function payload(due: Pick<Payload, "dueMs"> = {}): Payload {
  const fields = { number: added++, addedMs: machineMs(), ...due, text: "" };
  return { ...fields, text: "x".repeat(PAYLOAD_BYTES - JSON.stringify(fields).length) };
}

async function openQueue(subject: Subject, load: JobLoad): Promise<BenchQueue> {
  if (joined.kind === "sqlite") return await openSqliteQueue(joined.folder, load);
  if (joined.kind === "postgres")
    return await (subject === "pg-boss" ? openPgBossQueue : openWorkflowQueue)(joined.url, load);
  if (subject === "queue()" || subject === "baseline")
    return openOwnQueue(client!, load, joined.kind === "directory" ? joined.checkout : undefined);
  // BullMQ takes long to load, and most processes do not need it.
  const { openBullQueue } = await import("./open-bull-queue.ts");
  return openBullQueue(client ?? redis!, load);
}

/** Returns a function that adds a job, and resolves when this process runs it. */
async function jobCaller(): Promise<() => Promise<unknown>> {
  let onRun: () => void;
  worker = await jobs.work(async () => onRun(), { slots: 1 });
  return () =>
    new Promise<void>((resolve, reject) => {
      onRun = resolve;
      jobs.add(payload()).catch(reject);
    });
}

async function storeCaller(call: "put" | "lock"): Promise<() => unknown> {
  if (joined.kind === "postgres")
    throw new Error(`cold calls are not measured on a ${joined.kind} store`);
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
    else if (store.kind === "directory") {
      const { SharedEngine } = loadBuild("d-engine", store.checkout);
      engine = await SharedEngine.start({ dataDir: store.dataDir, mayHost: store.mayHost });
      client = engine.client();
    }
  },

  async open(subject: Subject, load: JobLoad): Promise<void> {
    jobs = await openQueue(subject, load);
  },

  /** Adds `count` jobs, spread evenly over `groups` groups unless that is 0. */
  async fill(count: number, groups = 0): Promise<void> {
    const end = added + count;
    const next = () => {
      const data = payload();
      return { data, ...(groups === 0 ? {} : { group: `group-${data.number % groups}` }) };
    };
    const addBatches = async (): Promise<void> => {
      while (added < end) {
        await jobs.addMany(Array.from({ length: Math.min(fillBatch, end - added) }, next));
      }
    };
    // Concurrent batches would compete for the same groups.
    await Promise.all(Array.from({ length: groups === 0 ? fillConcurrency : 1 }, addBatches));
    await jobs.afterFill?.();
  },

  /** Adds `count` jobs, one every `gapMs`. Each is due `delayMs` later. */
  async addDelayed(count: number, { delayMs, gapMs }: Record<"delayMs" | "gapMs", number>) {
    const beganMs = machineMs();
    for (let at = 0; at < count; at++) {
      await delay(Math.max(0, beganMs + at * gapMs - machineMs()));
      await jobs.add(payload({ dueMs: Date.now() + delayMs }));
    }
  },

  async schedule(count: number): Promise<void> {
    schedules = await jobs.schedule!(Array.from({ length: count }, () => payload()));
  },

  unschedule: () => schedules.close(),
  countUnfinished: () => jobs.countUnfinished(),
  takeRecords: () => jobs.takeRecords(),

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

  /** Starts a worker. Its handler returns at once. */
  async work(settings: WorkSettings): Promise<void> {
    runs = [];
    worker = await jobs.work(async ({ number, addedMs, dueMs }) => {
      const startedMs = machineMs();
      // `Date.now()` has only whole milliseconds.
      const waitedMs =
        dueMs === undefined
          ? startedMs - addedMs
          : performance.timeOrigin + performance.now() - dueMs;
      runs.push({ number, startedMs, waitedMs, dueMs });
    }, settings);
  },

  runCount: async () => runs.length,

  async stop() {
    await worker.close();
    return runs;
  },
};

export type JobCalls = typeof calls;

answerRequests<JobRequest, unknown>(({ name, args }) => Reflect.apply(calls[name], calls, args));
