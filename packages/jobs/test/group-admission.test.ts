import { describe, expect, it } from "vitest";
import { type QueueBed, withQueue } from "./queue-bed.js";

const jobMs = 2_000;

/** Starts a worker with slots to spare, and returns the ids of its jobs as they start. */
function starts(bed: QueueBed): string[] {
  const ids: string[] = [];
  const handler = ({ id }: { id: string }) => {
    ids.push(id);
    return bed.cluster.advance(jobMs);
  };
  bed.work(handler, { concurrency: 5 });
  return ids;
}

/** Adds a job to the group in a transaction of its own, and gives it time to start. */
async function add(bed: QueueBed, id: string, priority = 0): Promise<void> {
  await bed.jobs.add(null, { id, group: "g", priority });
  await bed.cluster.advance(200);
}

describe("a job that is added to a group with groupConcurrency 2", () => {
  it(
    "waits while two jobs of the group run",
    withQueue(async (bed) => {
      await bed.jobs.configure({ groupConcurrency: 2 });
      const started = starts(bed);
      for (const id of ["a", "b", "c"]) await add(bed, id);
      expect(started).toEqual(["a", "b"]);
      await bed.drained();
      expect(started).toEqual(["a", "b", "c"]);
    }),
  );

  it(
    "does not overtake a job that has a slot but has not started, whatever its priority",
    withQueue(async (bed) => {
      await bed.jobs.configure({ groupConcurrency: 2 });
      await add(bed, "a");
      await add(bed, "b", -1);
      const started = starts(bed);
      await bed.drained();
      expect(started).toEqual(["a", "b"]);
    }),
  );

  it(
    "does not take a free slot from a job that has waited for one",
    withQueue(async (bed) => {
      const started = starts(bed);
      for (const id of ["a", "b"]) await add(bed, id);
      await bed.jobs.configure({ groupConcurrency: 2 });
      await add(bed, "c");
      await bed.drained();
      expect(started).toEqual(["a", "b", "c"]);
    }),
  );
});
