import { describe, expect, it } from "vitest";
import { type Job, queue } from "../../src/jobs/index.ts";
import { fillReserve, fillStore, testQueue } from "./engine-bed.ts";
import { numbers } from "./queue-bed.ts";

const small = { storeBytesMax: 4_000_000, closeTimeoutMs: 2 };
const large = "x".repeat(60_000);
const jobsOf = (count: number, name = "") =>
  numbers(count).map((data) => ({ data, id: `${name}${data}` }));

describe("a full store", () => {
  it.each<[string, (job: Job<unknown>) => unknown]>([
    [
      "steps",
      (job) => Promise.all(numbers(12).map((at) => job.step(`${at}`, () => large.slice(-5_000)))),
    ],
    ["messages", () => undefined],
  ])("counts the %s of a job that it evicts", async (what, handler) => {
    const { jobs, client } = await testQueue(small);
    await jobs.addMany(jobsOf(5));
    if (what === "messages") for (const { id } of jobsOf(5)) await jobs.post(id, large);
    jobs.work(async (job) => void (await handler(job)));
    await jobs.result("4");
    await fillStore(client);
    await queue(client, "other").add("d".repeat(110_000));
    expect((await jobs.list("completed")).jobs.map(({ id }) => id)).toEqual(["4", "3", "2"]);
  });

  it.each([6, 12, 50])(
    "finishes begun jobs before new ones, with %i percent of its reserve in use",
    async (percent) => {
      const { jobs, client } = await testQueue(small);
      await jobs.configure({ concurrency: 1 });
      await jobs.addMany(jobsOf(10));
      const ran: string[] = [];
      jobs.work(async (job) => {
        if (!job.id.startsWith("new")) await job.sleep("nap", 3_600_000);
        await job.step("work", async () => {
          if (ran.push(job.id) === 1) for (const { id } of jobsOf(2, "new")) await jobs.runNow(id);
          return large;
        });
      });
      await expect.poll(() => jobs.counts()).toMatchObject({ delayed: 10 });
      await jobs.pause();
      await jobs.runAllNow();
      await jobs.addMany(
        jobsOf(2, "new").map((job) => ({ ...job, priority: -1, delayMs: 3_600_000 })),
      );
      await fillReserve(client, percent + 1);
      await jobs.resume();
      const expected = [...jobsOf(10), ...jobsOf(percent < 25 ? 2 : 0, "new")].map(({ id }) => id);
      await expect
        .poll(() => jobs.counts())
        .toMatchObject({ active: 0, waiting: 12 - expected.length });
      expect(ran).toEqual(expected);
    },
  );

  it("continues only a few paused jobs once its reserve runs low, and the rest when there is space", async () => {
    const { jobs, client, warnings } = await testQueue(small);
    await jobs.addMany(jobsOf(12));
    jobs.work(async (job) => {
      await job.sleep("first", 3_600_000);
      await job.step("work", () => large);
      await job.sleep("second", 3_600_000);
    });
    await expect.poll(() => jobs.counts()).toMatchObject({ delayed: 12 });
    await fillReserve(client, 26);
    await jobs.runAllNow();
    await expect
      .poll(() => warnings.join())
      .toMatch(/the start of a job is waiting for free space/);
    expect(await jobs.counts()).toMatchObject({ delayed: 8, waiting: 4 });
    await client.deleteRange({ prefix: "filler/" });
    await expect.poll(() => jobs.counts()).toMatchObject({ delayed: 12 });
  });

  it("leaves its slot to a job whose step waits for space", async () => {
    const { jobs, client, warnings } = await testQueue(small);
    await jobs.addMany(jobsOf(3));
    const seen: string[] = [];
    let commits = 0;
    jobs.work(async (job) => {
      await job.sleep("nap", 3_600_000);
      await job.step("work", () => seen.push(job.id) && large, { onComplete: () => commits++ });
      seen.push(job.id);
    });
    await expect.poll(() => jobs.counts()).toMatchObject({ delayed: 3 });
    await fillReserve(client, 76);
    await jobs.runAllNow();
    await expect.poll(() => warnings.join()).toMatch(/a step of a job is waiting for free space/);
    // By then, a worker with a free slot would have claimed the next job.
    await expect.poll(() => commits).toBeGreaterThan(16);
    await client.deleteRange({ prefix: "filler/" });
    await jobs.result("2");
    expect(seen.join("")).toBe("001122");
  });

  it("ends a race at its deadline when the reserve takes only small writes", async () => {
    const { jobs, client } = await testQueue(small);
    const { id } = await jobs.add(null);
    jobs.work(async (job) => {
      await job.step("fill", () => fillReserve(client, 76));
      return (await Promise.race([job.waitFor("approved"), job.sleep("limit", 0)])) ?? "expired";
    });
    expect(await jobs.result(id)).toBe("expired");
  });

  it("lets a parent add children, and gives it their results although they are evicted", async () => {
    const { jobs, client } = await testQueue(small);
    await jobs.add(null, { id: "parent" });
    await fillReserve(client, 13);
    jobs.work(async (job) => {
      if (job.id !== "parent") return large;
      const results = await job.children(
        "all",
        jobs,
        numbers(10).map((data) => ({ data })),
      );
      return results.filter((result) => result === large).length;
    });
    expect(await jobs.result("parent")).toBe(10);
  });
});
