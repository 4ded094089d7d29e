import { DelayedError } from "bullmq";
import { describe, expect, it } from "vitest";
import { bullmqBed, emitted } from "../../../../test/adapters/bullmq-bed.ts";

const hourMs = 3_600_000;
const retried = { attempts: 3, backoff: hourMs };

describe("the inspector of a BullMQ queue", () => {
  it("groups failures, and restarts a group or all backoffs", async () => {
    const { mails, work, addMany } = await bullmqBed();
    await Promise.all([
      addMany(20),
      addMany(5, retried),
      addMany(4, { ...retried, delay: hourMs }),
    ]);
    const worker = await work(
      async ({ data, id }) => {
        throw new Error(data < 2 ? `card ${id} declined` : "fetch failed");
      },
      { concurrency: 10, autorun: false },
    );
    await Promise.race([emitted(worker, "failed", 25), worker.run()]);
    await worker.close();
    expect(await mails.status()).toMatchObject({ counts: { delayed: 9 }, backingOff: 5 });
    expect((await mails.list("delayed", { only: "planned" })).jobs).toHaveLength(4);
    const { groups } = await mails.failures();
    expect(groups).toMatchObject([
      { pattern: "fetch failed", failed: 18, backingOff: 3 },
      { pattern: "card * declined", failed: 2, backingOff: 2 },
    ]);
    const declined = { failure: groups[1]!.key };
    expect((await mails.list("failed", declined)).jobs).toHaveLength(2);
    expect([await mails.retryAll(declined), await mails.runAllNow(declined)]).toEqual([2, 2]);
    await expect(mails.runAllNow({ onyl: "backoff" } as never)).rejects.toThrow("unknown option");
    expect(await mails.runAllNow({ only: "backoff" })).toBe(3);
    await expect(mails.retryAll({ group: "a" })).rejects.toThrow("has no groups");
    expect(await mails.runAllNow()).toBe(4);
  });

  it("counts a job as planned that has failed once and then delayed itself", async () => {
    const { mails, work, addMany } = await bullmqBed();
    await addMany(1, { attempts: 3, backoff: 1 });
    await new Promise((delayed) =>
      work(async (job, token) => {
        if (job.attemptsMade === 0) throw new Error("once");
        delayed(await job.moveToDelayed(Date.now() + hourMs, token));
        throw new DelayedError();
      }),
    );
    expect(await mails.status()).toMatchObject({ counts: { delayed: 1 }, backingOff: 0 });
    expect((await mails.inspect("1"))?.reason?.kind).toBe("scheduled");
  });

  it("searches ids and data, and names the longest run", async () => {
    const { mails, queue, work, addMany } = await bullmqBed();
    await queue.add("mail", { to: "Zoë" }, { jobId: "für ann" });
    await addMany(20);
    for (const text of ["ZOË", "ür a"])
      expect(await mails.search(text)).toMatchObject({ jobs: [{ id: "für ann" }], scanned: 21 });
    expect((await mails.search("zoë", { state: "waiting" })).jobs).toHaveLength(1);
    const worker = await work(null);
    const { processedOn: startedAt } = await worker.getNextJob("first");
    await worker.getNextJob("second");
    expect((await mails.status())?.longestRunning).toEqual({ id: "für ann", startedAt });
  });
});
