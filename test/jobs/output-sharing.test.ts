import { describe, expect, it, vi } from "vitest";
import { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import { ExchangeSupport, unchanged } from "../../src/jobs/core/exchanges.ts";
import type { Membership } from "../../src/jobs/core/presence.ts";
import { type Job, queue } from "../../src/jobs/index.ts";
import { QueueStore } from "../../src/jobs/store/queue-store.ts";
import { OutputTicker } from "../../src/jobs/worker/output/output-ticker.ts";
import { SharedWrites } from "../../src/jobs/worker/steps/shared-writes.ts";
import { testEngine } from "./engine-bed.ts";
import { eventsOf } from "./output-bed.ts";
import { numbers, type QueueBed, withQueue } from "./queue-bed.ts";

/** Emits the numbers below `count`, 20 ms apart. The job's data delays its start. */
const speaker = (bed: QueueBed, count: number) => async (job: Job<unknown>) => {
  await bed.cluster.advance(Number(job.data));
  for (const at of numbers(count)) await bed.cluster.advance(20).then(() => job.emit(at));
};

/** Records when `client` sends a command with output. */
function outputWrites(bed: QueueBed, client: QueueBed["client"]): number[] {
  const times: number[] = [];
  const carry = client.carry.bind(client);
  vi.spyOn(client, "carry").mockImplementation((command, options) => {
    if (Buffer.from(command).includes("_output/")) times.push(bed.now);
    return carry(command, options);
  });
  return times;
}

describe("the output of several jobs", () => {
  it(
    "takes one command per queue and tick, and all queues send theirs at the same moment",
    withQueue(async (bed) => {
      const queues = [bed.jobs, queue(bed.client, "other")];
      const writes = outputWrites(bed, bed.client);
      for (const [at, jobs] of queues.entries()) {
        await jobs.addMany(numbers(20).map((n) => ({ id: `${n}`, data: 33 * at + 3 * n })));
        jobs.work(speaker(bed, 80), { concurrency: 20 });
      }
      await bed.cluster.advance(500);
      writes.length = 0;
      await bed.cluster.advance(1_000);
      expect([writes.length, new Set(writes).size]).toEqual([40, 20]);
      for (const jobs of queues)
        expect((await eventsOf(jobs, "19")).map(({ value }) => value)).toEqual(numbers(80));
    }),
  );

  it(
    "shares commands again after a message has rewritten a claim, and loses no value",
    withQueue(async (bed) => {
      const writes = outputWrites(bed, bed.client);
      const added = await bed.jobs.addMany(numbers(3).map((data) => ({ data })));
      bed.jobs.work(
        (job) => speaker(bed, 150)(job).then(() => job.data === 1 && job.receive("m")),
        { concurrency: 3 },
      );
      await bed.cluster.advance(500);
      await bed.jobs.post(added[1]!.id, "go");
      await bed.cluster.advance(500);
      writes.length = 0;
      await bed.cluster.advance(1_000);
      expect(writes).toHaveLength(20);
      for (const { id } of added)
        expect((await eventsOf(bed.jobs, id)).map(({ value }) => value)).toEqual(numbers(150));
    }),
  );

  it(
    "is stored for the other jobs of a command if one is canceled",
    withQueue(async (bed) => {
      await bed.jobs.addMany(["a", "b", "c"].map((id) => ({ id, data: 0 })));
      bed.work(speaker(bed, 50), { concurrency: 3 });
      await bed.cluster.advance(500);
      await bed.jobs.cancel("b");
      for (const id of ["a", "c"])
        expect((await eventsOf(bed.jobs, id)).map(({ value }) => value)).toEqual(numbers(50));
      await bed.drained();
      expect((await bed.keys()).filter((key) => key.startsWith("step/b1b/"))).toEqual([]);
    }),
  );

  it(
    "does not hold the first value of an attempt or a step back until the next tick",
    withQueue(async (bed) => {
      const writes = outputWrites(bed, bed.client);
      const delays: number[] = [];
      const timed = async (emit: () => void) => {
        const count = writes.length;
        await bed.cluster.until(() => writes.length > count);
        await bed.cluster.advance(15);
        const emittedMs = bed.now;
        emit();
        await bed.cluster.advance(60);
        delays.push(Math.round(writes.find((ms) => ms >= emittedMs)! - emittedMs));
      };
      await bed.jobs.add(0);
      bed.jobs.work(speaker(bed, 200));
      const other = queue(bed.client, "other");
      other.work(async (job) => {
        await bed.cluster.advance(500);
        await timed(() => job.emit("first"));
        await timed(() => job.emit("second"));
        await job.step("a", ({ emit }) => timed(() => emit("first of a step")));
      });
      await other.result((await other.add(null)).id);
      expect(delays.map((ms) => ms > 5)).toEqual([false, true, false]);
    }),
  );

  it.each([
    { limit: "keys", value: "x", sizes: [128, 2] },
    { limit: "data", value: "x".repeat(30_000), sizes: [4, 4, 1] },
  ])("begins another command at the limit on $limit", async ({ value, sizes }) => {
    const { client } = await testEngine();
    const store = new QueueStore(client, "q");
    const shared = new SharedWrites(store, new ExchangeSupport(client));
    const { revision } = await client.put(store.keys.config, "{}");
    const membership = { lease: {} } as Membership;
    const applied = numbers(sizes.reduce((sum, size) => sum + size)).map((at) => {
      const writes = [{ key: `chunk/${at}`, value, ttlMs: 0 }];
      const change = {
        conditions: [unchanged("live/config", revision)],
        writes,
        hasRevision: false,
      };
      return shared.apply(membership, change, "output");
    });
    expect(await Promise.all(applied)).not.toContain(false);
    const { entries } = await store.read({ prefix: `${store.keys.prefix}chunk/` });
    const commands = Object.values(Object.groupBy(entries, ({ modRevision }) => modRevision));
    expect(commands.map(({ length }) => length)).toEqual(sizes);
  });
});

it(
  "the ticker stops when no job has output, and then flushes the next value at once",
  withQueue(async (bed) => {
    const ticker = OutputTicker.of(new QueueStore(bed.client, "q"));
    const setTimer = vi.spyOn(AbstractKvClient.clockOf(bed.client), "setTimer");
    const writer = { flush: vi.fn(async () => undefined) };
    for (const round of [1, 2]) {
      ticker.flushLater(writer);
      await bed.cluster.advance(2);
      expect(writer.flush).toHaveBeenCalledTimes(round);
      await bed.cluster.advance(1_000);
    }
    expect(setTimer.mock.calls.filter(([ms]) => ms === 50)).toHaveLength(2);
  }),
);
