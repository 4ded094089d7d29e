import { describe, expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import type { WatchBatch } from "../../src/client/index.ts";
import { QueueKeys } from "../../src/jobs/store/queue-keys.ts";
import { cursorOf, VALUE } from "../../src/jobs/store/stored-output.ts";
import { eventsOf } from "./output-bed.ts";
import { numbers, type QueueBed, withQueue } from "./queue-bed.ts";

const keys = new QueueKeys("q");
type Filter = (batch: WatchBatch) => WatchBatch[];

/** Starts a reader of job `x`, which has got the value 0 of token 1. The test stores all other chunks. */
async function startReader(bed: QueueBed) {
  const { client } = bed;
  /** Decides what the reader's watches deliver. */
  const filters: Record<"record" | "output", Filter> = { record: (b) => [b], output: (b) => [b] };
  const watch = client.watch.bind(client);
  vi.spyOn(client, "watch").mockImplementation((selection, options) => {
    const real = watch(selection, options);
    const batches = async function* () {
      for await (const batch of real)
        yield* filters[typeof selection === "string" ? "record" : "output"](batch);
    };
    return Object.assign(batches(), { ready: () => real.ready() }) as never;
  });
  /** Stores a chunk, and lets the watch deliver it. */
  const store = async (first: number, value: unknown = first, token = 1) => {
    const chunk = { token, first, at: 0, bytes: 0, steps: [], events: [[VALUE, 0, -1, value]] };
    await client.put(keys.output("x") + cursorOf(token, first), JSON.stringify(chunk));
    await bed.cluster.advance(20);
  };
  await bed.jobs.add(null, { id: "x" });
  await store(0);
  const reader = bed.jobs.output("x");
  const take = async (count: number) => {
    const values = [];
    while (values.length < count) values.push((await reader.next()).value.value);
    return values;
  };
  await take(1);
  return { filters, store, take, reads: vi.spyOn(client, "range").mock.calls };
}

describe("a reader of output", () => {
  it(
    "reads no more often for a long stream than for a short one",
    withQueue(async (bed) => {
      bed.work(async (job) => {
        for (const at of numbers(Number(job.data)))
          await bed.cluster.advance(20).then(() => job.emit(at));
      });
      const range = vi.spyOn(bed.client, "range");
      for (const count of [10, 300]) {
        const { id } = await bed.jobs.add(count);
        range.mockClear();
        expect((await eventsOf(bed.jobs, id)).map(({ value }) => value)).toEqual(numbers(count));
        expect(range.mock.calls.length).toBeLessThanOrEqual(10);
      }
    }),
  );

  it.each([
    { count: 64, chars: 1, readsAgain: false },
    { count: 65, chars: 1, readsAgain: true },
    { count: 4, chars: 60_000, readsAgain: false },
    { count: 5, chars: 60_000, readsAgain: true },
  ])("misses nothing if it is $count chunks of $chars behind", ({ count, chars, readsAgain }) =>
    withQueue(async (bed) => {
      const { store, take, reads } = await startReader(bed);
      const values = numbers(count).map((at) => `${at}`.padEnd(chars));
      for (const [at, value] of values.entries()) await store(at + 1, value);
      expect(await take(count)).toEqual(values);
      expect(reads.length > 0).toBe(readsAgain);
      reads.length = 0;
      await store(count + 1);
      expect([await take(1), reads]).toEqual([[count + 1], []]);
    })(),
  );

  it(
    "neither repeats nor reads again for chunks that its watch delivers after a read",
    withQueue(async (bed) => {
      const { filters, store, take, reads } = await startReader(bed);
      const late: WatchBatch[] = [];
      filters.output = (batch) => (late.push(batch) ? [] : []);
      await store(1);
      await bed.client.put(keys.job("x"), (await bed.client.get(keys.job("x")))!);
      expect(await take(1)).toEqual([1]);
      reads.length = 0;
      filters.output = (batch) => [...late, batch];
      await store(2);
      expect([await take(1), reads]).toEqual([[2], []]);
    }),
  );

  it(
    "reads the chunks that a compaction has kept from its watch",
    withQueue(async (bed) => {
      const { filters, store, take } = await startReader(bed);
      filters.output = () => {
        throw new EngineError("COMPACTED", "compacted");
      };
      await store(1);
      expect(await take(1)).toEqual([1]);
    }),
  );

  it(
    "reads if a chunk from its watch does not continue the last one",
    withQueue(async (bed) => {
      const { filters, store, take } = await startReader(bed);
      filters.output = () => [];
      await store(1);
      filters.output = (batch) => [batch];
      await store(2);
      expect(await take(2)).toEqual([1, 2]);
    }),
  );

  it.each([0, 1])("never yields value %i of another job with the same id", (first) =>
    withQueue(async (bed) => {
      const { filters, store, take } = await startReader(bed);
      filters.record = filters.output = () => [];
      await bed.jobs.cancel("x");
      await bed.jobs.add(null, { id: "x" });
      await bed.cluster.advance(20);
      filters.output = (batch) => [batch];
      await store(first, "foreign", 2);
      await expect(take(1)).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
    })(),
  );
});
