import { expect, it } from "vitest";
import { testEngine } from "../../../../test/jobs/engine-bed.ts";
import { QueueKeys } from "../queue-keys.ts";
import { batcherOf } from "../store/batcher.ts";
import { create, fieldsOf } from "./add.ts";
import { StoredJob } from "./stored-job.ts";

const queue = new QueueKeys("bull:mails");
const bugs: Record<string, (job: StoredJob) => void> = {
  "it is in no index": (job) => job.update({ index: undefined }),
  "its key in the index is deleted": (job) =>
    job.draft.remove(queue.index.ready, job.record.position!),
  "its data is deleted": (job) => job.draft.delete(queue.of("data", job.id)),
  "it is locked": (job) => job.update({ lock: { token: "t", until: 1 } }),
  "finishedOn contradicts its state": (job) => job.update({ finishedOn: 1 }),
};

it.each(Object.entries(bugs))("does not commit a waiting job if %s", async (rule, bug) => {
  const { client } = await testEngine();
  const adding = batcherOf(client).run((draft) => {
    const job = new StoredJob(draft, queue, "1");
    create(job, { fields: fieldsOf("a", {}, 1), data: "{}", lifo: false });
    bug(job);
  });
  await expect(adding).rejects.toThrow(`BullMQ job bull:mails:1: ${rule}`);
  expect((await client.range({ prefix: queue.root })).entries).toEqual([]);
});
