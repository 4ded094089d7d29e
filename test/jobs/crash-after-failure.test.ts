import { expect, it } from "vitest";
import type { Job } from "../../src/jobs/index.ts";
import { forever, withQueue } from "./queue-bed.ts";

it(
  "a retry keeps a caught failure if the worker died in the step after it",
  withQueue(async (bed) => {
    const calls: string[] = [];
    const pay = (job: Job<unknown>, wallet: () => unknown) =>
      job
        .step("card", () => Promise.reject(calls.push("card")), { attempts: 1 })
        .catch(() => job.step("wallet", () => calls.push("wallet") && wallet()));
    const { id } = await bed.jobs.add(null, { attempts: 1 });
    const dying = bed.work((job) => pay(job, () => dying.client.close().then(forever)), {
      ttlMs: 1_000,
    });
    await bed.cluster.advance(500);
    bed.work((job) => pay(job, () => "paid"));
    await expect(bed.jobs.result(id)).rejects.toThrow("lost the job");

    await bed.jobs.retry(id);
    expect([await bed.jobs.result(id), calls]).toEqual(["paid", ["card", "wallet", "wallet"]]);
  }),
);
