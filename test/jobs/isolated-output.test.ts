// @group processes quick
import { expect, it } from "vitest";
import { testQueue } from "./engine-bed.ts";
import { fileWith } from "./isolated-bed.ts";
import { eventsOf, linesOf } from "./output-bed.ts";

it.each(["thread", "process"] as const)(
  "the output of a job survives the exit of a %s",
  async (isolation) => {
    const file = fileWith(`export default async (job) => {
      job.emit("start");
      await job.step("a", () => { job.emit(job.attempt); if (job.attempt === 1) process.exit(1); });
    }`);
    const { jobs, onError } = await testQueue();
    const { id } = await jobs.add(null, { backoff: { fixedMs: 1 } });
    jobs.work(file, { onError, isolation });
    expect(linesOf(await eventsOf(jobs, id))).toEqual([":start", "a:1", "a:(restart)", "a:2"]);
    expect((await jobs.get(id))?.error?.step).toBe("a");
  },
);
