import { expect, it } from "vitest";
import { leaveBeforeCommit } from "./leave-before-commit.ts";
import { withQueue } from "./queue-bed.ts";

it(
  "refuses a claim that arrives after its worker has left, so the job keeps its attempt",
  withQueue(async (bed) => {
    const { client } = bed.work(({ attempt }) => attempt);
    const race = leaveBeforeCommit(client, "_coordination/jobs/q/live/worker/");
    // The worker stops waiting at the leader after a second.
    await bed.cluster.advance(3_000);
    await race.arm();
    const { id } = await bed.jobs.add("mail", { attempts: 1 });
    await bed.drained();
    expect(await race.hasLeft()).toBe(true);
    expect(await bed.jobs.get(id)).toMatchObject({ state: "completed", result: 1 });
    expect(bed.failures).toEqual([]);
  }),
);
