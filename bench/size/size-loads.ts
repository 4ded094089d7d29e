import { setTimeout as delay } from "node:timers/promises";
import type { Figures, Measurement } from "../judge/figures.ts";
import { cpuMicros } from "../machine/cpu-time.ts";
import { directoryBytes, MEBIBYTE, residentMemory, writtenBytes } from "../machine/footprint.ts";
import { measureIdle } from "../scenarios/idle.ts";
import type { Scenario, ScenarioContext } from "../scenarios/scenario.ts";
import { BATCH, CALLERS, KEPT_EVERY, KEY_BYTES } from "./records.ts";
import {
  PEERS,
  peerNotes,
  SizedStore,
  type StoreCaller,
  storeNames,
  withStores,
} from "./sized-store.ts";

const recordBytes = 1_000;
/** In measurement periods. */
const periods = { warmUp: 2, settle: 3, quietMax: 60, shrinkMax: 120, idle: 3 };
/** A store that writes less than this in a period has finished its background work. */
const quietBytes = 100_000;
/** The aim for the directory, as a multiple of the data in it. */
const directoryShare = 3;

function recordCount({ scale }: ScenarioContext): number {
  return Math.ceil((scale.recordMegabytes * 1e6) / recordBytes);
}

/** Waits until the store has done the writes that it deferred. */
async function untilQuiet({ name, pid }: SizedStore, { durationMs }: ScenarioContext) {
  for (let period = 0; period < periods.quietMax; period++) {
    const before = writtenBytes(pid);
    await delay(durationMs);
    if (writtenBytes(pid) - before < quietBytes) return;
  }
  throw new Error(`${name} still writes ${periods.quietMax * durationMs} ms after its load`);
}

interface RandomSubject {
  readonly name: string;
  readonly store: SizedStore;
  readonly caller: StoreCaller;
}

/** Measures single calls on a store that is much larger than our cache. */
export const sizeRandom: Scenario = {
  title: "Random gets and puts in a store larger than the cache",
  beside: "etcd and SQLite",
  run: (context) =>
    withStores(storeNames(context), context, recordBytes, async (stores) => {
      const subjects: RandomSubject[] = [];
      for (const store of stores) {
        context.progress(`filling ${store.name}`);
        await store.caller.call("fill", 0, recordCount(context));
        await untilQuiet(store, context);
        subjects.push({ name: store.name, store, caller: store.caller });
        if (store.isOurs) subjects.push({ name: "guest", store, caller: await store.addCaller() });
      }
      const measurements: Measurement[] = [];
      for (const operation of ["get", "put"] as const) {
        const what = `random ${operation}, ${CALLERS} callers`;
        context.progress(what);
        const rows = subjects.map((subject) => ({ subject, repetitions: [] as Figures[] }));
        for (const subject of subjects)
          await callRandom(subject, operation, context, periods.warmUp);
        for (let turn = 0; turn < context.repetitions; turn++) {
          for (const { subject, repetitions } of turn % 2 === 0 ? rows : [...rows].reverse())
            repetitions.push(await callRandom(subject, operation, context, 1));
        }
        for (const { subject, repetitions } of rows)
          measurements.push({ what, subject: subject.name, repetitions });
      }
      const size = `Each store has ${context.scale.recordMegabytes} MB in values of ${recordBytes} bytes, with its files in the kernel's cache. \`of it nodes\` leaves out the client, which may limit etcd's rate.`;
      return { references: PEERS, measurements, notes: [size, ...peerNotes(context)] };
    }),
};

async function callRandom(
  { store, caller }: RandomSubject,
  operation: "get" | "put",
  context: ScenarioContext,
  share: number,
): Promise<Figures> {
  const isLocal = caller.pid === store.pid;
  const load = [operation, recordCount(context), share * context.durationMs, isLocal] as const;
  const sample = () => [store.pid, caller.pid].map((pid) => cpuMicros([pid]) ?? Number.NaN);
  let figures: Figures = {};
  const blocks = await store.blocksDuring(async () => {
    const before = sample();
    const { operations, perSecond } = await caller.call("random", ...load);
    const [node = 0, own = 0] = sample().map((used, at) => (used - before[at]!) / operations);
    figures = isLocal
      ? { perSecond, cpuMicros: node }
      : { perSecond, cpuMicros: node + own, nodeCpuMicros: node };
  });
  return { ...figures, ...blocks };
}

/** Measures write amplification, including the writes that a store defers until it closes. */
export const sizeWrites: Scenario = {
  title: "Bytes written per byte stored",
  beside: "etcd and SQLite",
  run: async (context) => {
    const { writtenJobs, writtenKeys } = context.scale;
    const loads = [
      { what: "jobs of 2 KB", count: writtenJobs, valueBytes: 2_000, isJob: true },
      { what: "small keys in order", count: writtenKeys, valueBytes: 100, isJob: false },
    ];
    const measurements: Measurement[] = [];
    for (const { what, count, valueBytes, isJob } of loads) {
      for (const subject of storeNames(context)) {
        context.progress(`${subject}: ${what}`);
        await using store = new SizedStore(subject, context, valueBytes);
        await store.start();
        const add = (n: number) =>
          isJob ? store.caller.call("addJobs", n) : store.caller.call("fill", 0, n);
        // The first call loads modules, which is not a block of the store.
        await add(1);
        await untilQuiet(store, context);
        const before = writtenBytes(store.pid);
        const blocks = await store.blocksDuring(async () => {
          await add(count);
          await untilQuiet(store, context);
        });
        await store.caller.call("close");
        const stored = count * (valueBytes + (isJob ? 0 : KEY_BYTES));
        const writtenPerByte = (writtenBytes(store.pid) - before) / stored;
        measurements.push({ what, subject, repetitions: [{ writtenPerByte, ...blocks }] });
      }
    }
    const method = `Counts the bytes of all write calls while ${writtenJobs} jobs, or ${writtenKeys} keys with values of 100 bytes, are added ${BATCH.keys} at a time. etcd and SQLite have no queue, so their job is one record.`;
    return { references: PEERS, measurements, notes: [method, ...peerNotes(context)] };
  },
};

/** Measures how far and how fast the directory shrinks. */
export const sizeDelete: Scenario = {
  title: "The directory after deleting nine tenths of the data",
  beside: "etcd and SQLite, both compacted by hand",
  run: async (context) => {
    const count = recordCount(context);
    const leftBytes = Math.ceil(count / KEPT_EVERY) * (KEY_BYTES + recordBytes);
    const measurements: Measurement[] = [];
    for (const subject of storeNames(context)) {
      await using store = new SizedStore(subject, context, recordBytes);
      await store.start();
      context.progress(`filling ${subject}`);
      await store.caller.call("fill", 0, count);
      context.progress(`deleting from ${subject}`);
      let shrunk: Figures = {};
      const blocks = await store.blocksDuring(async () => {
        await store.caller.call("thinOut", count);
        shrunk = await shrink(store, leftBytes, context);
      });
      const repetitions = [{ ...shrunk, ...blocks }];
      measurements.push({ what: "every tenth key is left", subject, repetitions });
    }
    const method = `Each store had ${context.scale.recordMegabytes} MB in values of ${recordBytes} bytes. \`shrunk after s\` runs from the last delete to the smallest size seen within ${(periods.shrinkMax * context.durationMs) / 1000} s. d-engine shrinks by itself; etcd was compacted and defragmented, and SQLite vacuumed. The directories include their logs.`;
    return { references: [], measurements, notes: [method, ...peerNotes(context)] };
  },
};

/** Polls the directory until it has settled within the aim, or the time is up. */
async function shrink(
  store: SizedStore,
  leftBytes: number,
  { durationMs }: ScenarioContext,
): Promise<Figures> {
  const deletedMs = performance.now();
  const elapsedMs = () => performance.now() - deletedMs;
  await store.caller.call("reclaim");
  let [bytes, shrunkMs] = [directoryBytes(store.folder), elapsedMs()];
  // The peers do nothing more by themselves.
  while (store.isOurs && elapsedMs() < periods.shrinkMax * durationMs) {
    const hasSettled = elapsedMs() - shrunkMs > periods.settle * durationMs;
    if (hasSettled && bytes <= directoryShare * leftBytes) break;
    await delay(durationMs / 4);
    const now = directoryBytes(store.folder);
    if (now < bytes) [bytes, shrunkMs] = [now, elapsedMs()];
  }
  return {
    directoryPerByte: bytes / leftBytes,
    directoryMebibytes: bytes / MEBIBYTE,
    shrunkSeconds: shrunkMs / 1000,
  };
}

/** Measures stores that have served one write and then nothing. */
export const sizeIdle: Scenario = {
  title: "An empty store at rest",
  beside: "the checkout given with --baseline, etcd and SQLite",
  run: (context) => {
    const { compare, durationMs } = context;
    const baseline = compare.baseline === undefined ? [] : (["baseline"] as const);
    return withStores([...baseline, ...storeNames(context)], context, 1, async (stores) => {
      const counted = new Map(
        stores.map(({ name, pid }) => [name, { pid, threads: "all" }] as const),
      );
      const rows = stores.map((store) => ({ store, repetitions: [] as Figures[] }));
      await delay(periods.settle * durationMs);
      for (let turn = 1; turn <= context.repetitions; turn++) {
        context.progress(`${turn} of ${context.repetitions}`);
        const rest = await measureIdle(counted, periods.idle * durationMs);
        for (const { store, repetitions } of rows) {
          const { mebibytes } = residentMemory(store.pid);
          const directoryMebibytes = directoryBytes(store.folder) / MEBIBYTE;
          repetitions.push({ ...rest.get(store.name), mebibytes, directoryMebibytes });
        }
      }
      const what = "a second without calls";
      const measurements = rows.map(({ store, repetitions }) => {
        return { what, subject: store.name, repetitions };
      });
      const method = "Counts all threads. The memory of d-engine and SQLite includes Node.js.";
      return { references: baseline, measurements, notes: [method, ...peerNotes(context)] };
    });
  },
};
