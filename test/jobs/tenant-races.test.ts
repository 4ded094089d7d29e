import { expect, it } from "vitest";
import { numbers, withQueue } from "./queue-bed.ts";

// The tenants' model has found each of these.

it(
  "leaves no starting key behind when a group's concurrency falls to 1",
  withQueue(async (bed) => {
    await bed.jobs.configure({ group: { concurrency: 2 } });
    await bed.jobs.add(null, { id: "a", group: "g" });
    // As after a claim whose start has not been reported yet.
    await bed.client.put("_coordination/jobs/q/starting/g", '"a"');
    await bed.jobs.configure({ group: { concurrency: 1 } });
    bed.work(() => undefined);
    await bed.drained();
    expect(await bed.keys()).not.toContain("starting/g");
  }),
);

it(
  "admits the waiting groups when their rate is removed",
  withQueue(async (bed) => {
    const groups = numbers(101).map((at) => `g${at}`);
    await bed.jobs.configure({ group: { rate: { max: 1, perMs: 60_000 } } });
    const permits = groups.map((group) => `_coordination/jobs/q/permit/${group}/0`);
    await Promise.all(permits.map((key) => bed.client.put(key, "0")));
    await bed.jobs.addMany(groups.map((group) => ({ data: null, group })));
    const countReady = async () =>
      (await bed.keys()).filter((key) => key.startsWith("open/ready/")).length;
    expect(await countReady()).toBe(0);
    await bed.jobs.configure({ group: { rate: null } });
    const worker = bed.work(() => undefined);
    await bed.drained();
    expect(worker.stats.completed).toBe(groups.length);
  }),
);

it(
  "completes a job whose handler returns before its deadline, although its journal is stored after that",
  withQueue(async (bed) => {
    const { cluster } = bed;
    const { id } = await bed.jobs.add(null, { deadline: new Date(cluster.clock.wallMs() + 2_000) });
    bed.work(async (job) => {
      // The end of the wait is stored with the next write of the journal.
      await job.waitFor("never", { timeoutMs: 100 });
      await cluster.pause(1, 3_000);
      return "done";
    });
    expect(await bed.jobs.result(id)).toBe("done");
  }),
);
