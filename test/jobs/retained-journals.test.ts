import { expect, it } from "vitest";
import { PermanentFailure, queue } from "../../src/jobs/index.ts";
import { fillStore, testQueue } from "./engine-bed.ts";
import { numbers } from "./queue-bed.ts";

const count = 250;

/** Starts a parent whose children each store a step and sleep. They fail when they wake. */
async function sleepingChildren(settings?: Parameters<typeof testQueue>[0]) {
  const { jobs, client, onError } = await testQueue(settings);
  const kids = queue(client, "kids");
  const children = numbers(count).map((data) => ({ data }));
  jobs.work((job) => job.children("all", kids, children), { onError });
  kids.work(
    async (job) => {
      await job.step("charge", () => "charged");
      await job.sleep("nap", 3_600_000);
      throw new PermanentFailure("down");
    },
    { onError, concurrency: 20 },
  );
  await jobs.add(null, { id: "parent" });
  await expect.poll(async () => (await kids.counts()).delayed).toBe(count);
  const storedSteps = async () => {
    const { entries } = await client.range({ prefix: "_coordination/jobs/kids/step/" });
    return entries.filter(({ key }) => Buffer.from(key).includes("own/step/charge")).length;
  };
  return { jobs, kids, client, storedSteps };
}

it.each([
  { how: "removed", isFull: true },
  { how: "removed", isFull: false },
  { how: "trimmed", isFull: true },
  { how: "trimmed", isFull: false },
])(
  "keeps the steps of many $how children as long as their parent (full store: $isFull)",
  async ({ how, isFull }) => {
    const limits = isFull ? { storeBytesMax: 8 * 1024 * 1024 } : { txnOperationsMax: 100 };
    const { jobs, kids, client, storedSteps } = await sleepingChildren(limits);
    await kids.configure({ keep: { failed: { count: 0 } } });
    if (isFull) await fillStore(client);
    if (how === "removed") await kids.removeAll("delayed");
    else await kids.runAllNow();
    await expect(jobs.result("parent")).rejects.toMatchObject({ name: "JobFailedError" });
    await expect.poll(async () => (await kids.counts()).failed).toBe(0);
    expect(await storedSteps()).toBe(count);
    await jobs.remove("parent");
    await expect.poll(storedSteps).toBe(0);
  },
);

it("deletes the retained steps with the children's queue", async () => {
  const { kids, storedSteps } = await sleepingChildren();
  await kids.delete();
  expect(await storedSteps()).toBe(0);
});
