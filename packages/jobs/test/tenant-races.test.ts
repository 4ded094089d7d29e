import { expect, it } from "vitest";
import { withQueue } from "./queue-bed.js";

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
