/* A queue that must work in another store as it would have in its own. */

import { expect } from "vitest";
import type { Queue } from "../../src/jobs/index.ts";

const hourMs = 3_600_000;
const patiently = { interval: 10, timeout: 10_000 };

/** Leaves a job that waits for its group's rate, a delayed job at its deadline, and two schedules. */
export async function addTenantJobs(jobs: Queue): Promise<void> {
  await jobs.configure({ group: { rate: { max: 1, perMs: hourMs } } });
  await jobs.addMany(["first", "held"].map((id) => ({ id, data: id, group: "é/g" })));
  const worker = jobs.work(() => undefined);
  await jobs.result("first");
  await worker.close();
  await jobs.add("late", { id: "late", delayMs: hourMs, deadline: new Date() });
  for (const id of ["é/tick", "paused"]) await jobs.schedule(id, "* * * * * *", id);
  await jobs.pauseSchedule("paused");
}

/** `ran` collects the data of the jobs that the queue's worker runs. */
export async function expectTenantJobs(jobs: Queue, ran: ReadonlySet<unknown>): Promise<void> {
  await expect
    .poll(() => jobs.get("late"), patiently)
    .toMatchObject({ state: "failed", error: { name: "DeadlineExceededError" } });
  await expect.poll(() => [...ran], patiently).toEqual(["é/tick"]);
  expect((await jobs.inspect("held"))?.reason?.groupLimit).toBe("rate");
  await jobs.configure({ group: { rate: { max: 2, perMs: hourMs } } });
  await expect.poll(() => [...ran], patiently).toEqual(["é/tick", "held"]);
}
