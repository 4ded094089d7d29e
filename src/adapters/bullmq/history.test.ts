import { expect, it } from "vitest";
import { bullmqBed, emitted, moveDate } from "../../../test/adapters/bullmq-bed.ts";

const minuteMs = 60_000;

it.each([
  { name: "exchanges", options: {} },
  { name: "transactions", options: { limiter: { max: 100, duration: 1_000 } } },
])("records the history of a BullMQ worker that uses $name", async ({ options }) => {
  const { mails, work, addMany } = await bullmqBed();
  moveDate(minuteMs * 1.5 - (Date.now() % minuteMs));
  await addMany(4, { removeOnComplete: true });
  moveDate(2 * minuteMs);
  const depths = async () => (await mails.history()).slice(-4).map(({ waiting }) => waiting);
  expect(await depths()).toEqual([0, 4, 4, 4]);
  const processor = async ({ data }: { data: number }) => data || Promise.reject(new Error("no"));
  const worker = await work(processor, { ...options, autorun: false });
  void worker.run();
  await Promise.all([emitted(worker, "completed", 3), emitted(worker, "failed")]);
  await worker.close();
  expect(await depths()).toEqual([0, 4, 4, 0]);
  const last = (await mails.history()).at(-1);
  expect(last).toMatchObject({ completed: 3, failed: 1 });
  expect(last!.waitMs! / minuteMs).toBeCloseTo(2, 1);
});

it("removes the history with an obliterated queue, also the figures that a worker holds", async () => {
  const { client, mails, queue, work, addMany } = await bullmqBed();
  const first = await work(async () => 1);
  await Promise.all([emitted(first, "completed"), addMany(1)]);
  await first.close();
  const second = await work(async () => 1);
  await Promise.all([emitted(second, "completed"), addMany(1)]);
  await queue.obliterate();
  expect((await client.range({ prefix: "_coordination/bullmq/mails/history/" })).count).toBe(0);
  await Promise.all([emitted(second, "completed"), addMany(1)]);
  await second.close();
  expect((await mails.history()).reduce((sum, { completed }) => sum + completed, 0)).toBe(1);
});

it("does not guess the age of a job that 0.3.0 has queued", async () => {
  const { client, mails, addMany } = await bullmqBed();
  await addMany(1);
  await client.put("_coordination/bullmq/mails/ready/a01a0a0old", "old");
  expect((await mails.history()).slice(-2).map(({ waiting }) => waiting)).toEqual([undefined, 2]);
  expect((await mails.status())?.oldestWaitingAt).toBeUndefined();
});
