import { expect, it } from "vitest";
import { QueueStore } from "../../src/jobs/store/queue-store.ts";
import { readOutput } from "../../src/jobs/store/read-output.ts";
import { gate } from "./engine-bed.ts";
import { withQueue } from "./queue-bed.ts";

it.each([true, false])(
  "a reader with follow %s gets the last value of a job that finishes between its two reads",
  (follow) =>
    withQueue(async (bed) => {
      const hasRead = gate();
      const { id } = await bed.jobs.add(null);
      bed.work((job) => hasRead.opened.then(() => job.emit("last")));
      class SlowStore extends QueueStore {
        override async read(...args: Parameters<QueueStore["read"]>) {
          const result = await super.read(...args);
          hasRead.open();
          await bed.jobs.result(id);
          return result;
        }
      }
      const events = [];
      for await (const event of readOutput(new SlowStore(bed.client, "q"), id, { follow }))
        events.push(event);
      expect(events).toMatchObject([{ value: "last" }]);
    })(),
);
