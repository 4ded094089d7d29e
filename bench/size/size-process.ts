/** Generates load on one store. SQLite and the host of a `SharedEngine` run in this same process. */
import { setTimeout as delay } from "node:timers/promises";
import { answerRequests } from "../asked-process.ts";
import { mustExist } from "../load/load.ts";
import { StallMeter } from "../load/stall-meter.ts";
import { openRecords, type Records, type RecordTarget } from "./open-records.ts";
import { BATCH, recordKey } from "./records.ts";

let records: Records;
let meter: StallMeter;

const randomKey = (count: number): string => recordKey(Math.floor(Math.random() * count));

/** Passes the keys for the numbers in [from, to) to `write`, in concurrent batches. */
async function inBatches(
  from: number,
  to: number,
  write: (keys: readonly string[]) => Promise<unknown>,
  keyOf: (n: number) => string = recordKey,
): Promise<void> {
  let next = from;
  const loop = async (): Promise<void> => {
    while (next < to) {
      const length = Math.min(BATCH.keys, to - next);
      await write(Array.from({ length }, () => keyOf(next++)));
    }
  };
  await Promise.all(Array.from({ length: BATCH.concurrency }, loop));
}

const calls = {
  async open(target: RecordTarget, valueBytes: number): Promise<void> {
    records = await openRecords(target, valueBytes);
  },

  /** Resolves once the store has served a write. */
  async probe(): Promise<void> {
    await records.put("probe");
  },

  /** Throws unless the first, middle and last of `count` keys exist. */
  async check(count: number): Promise<void> {
    if (count === 0) return;
    for (const n of [0, count >> 1, count - 1]) mustExist(await records.get(recordKey(n)));
  },

  fill: (from: number, to: number) => inBatches(from, to, records.putAll),

  /** Overwrites random keys until the process is killed. Resolves after `durationMs`. */
  async keepWriting(count: number, durationMs: number): Promise<void> {
    // etcd refuses a transaction that has the same key twice.
    const write = (keys: readonly string[]) => records.putAll([...new Set(keys)]);
    const writing = inBatches(0, Number.POSITIVE_INFINITY, write, () => randomKey(count));
    await Promise.race([writing, delay(durationMs)]);
  },

  async startMeter(): Promise<void> {
    meter = new StallMeter();
  },

  stopMeter: async () => meter.stop(),

  async close(): Promise<void> {
    await records.close();
  },
};

export type SizeCalls = typeof calls;

export interface SizeRequest {
  readonly name: keyof SizeCalls;
  readonly args: readonly unknown[];
}

answerRequests<SizeRequest, unknown>(({ name, args }) => Reflect.apply(calls[name], calls, args));
