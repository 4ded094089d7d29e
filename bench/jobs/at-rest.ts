import { setTimeout as delay } from "node:timers/promises";
import { whole } from "../report/text.js";
import { PAYLOAD_BYTES } from "./job-calls.js";
import { counted, type JobRow, type Measure } from "./job-rows.js";
import { Testbed, untilRun, withTestbeds } from "./testbed.js";

/** Lets a worker finish the writes that follow its last job. */
const settleMs = 2_000;

/** Measures how much the store's process grows per waiting job, history included. */
export const memory: Measure = async (context) => {
  const count = Math.ceil(context.backlog / 10);
  const figures: JobRow["figures"] = {};
  for (const subject of context.subjects) {
    context.progress(subject);
    await using testbed = new Testbed(context, subject, "memory");
    const store = await testbed.startStore();
    const producer = await testbed.start("producer");
    const before = await store.call("storeBytes");
    await producer.call("fill", count);
    figures[subject] = whole(((await store.call("storeBytes")) - before) / count);
  }
  const what = `Bytes of memory per job, ${counted(count)} waiting`;
  return [{ what, figures, target: counted(PAYLOAD_BYTES + 1024) }];
};

/** Counts the reads and writes that the store serves for a worker without jobs. */
export const idle: Measure = (context) => {
  const subjects = context.subjects.filter((subject) => subject !== "BullMQ on Valkey");
  return withTestbeds(context, subjects, "idle", async (testbeds) => {
    const idleMs = 15 * context.durationMs;
    const figures: JobRow["figures"] = {};
    const measure = async (testbed: Testbed): Promise<void> => {
      const host = await testbed.startStore();
      const worker = await testbed.start("worker");
      await worker.call("fill", 1);
      await worker.call("work", { slots: 8 });
      await untilRun([worker], 1);
      await delay(settleMs);
      const before = await host.call("served");
      await delay(idleMs);
      const { reads, writes } = await host.call("served");
      figures[testbed.subject] = `${reads - before.reads} reads, ${writes - before.writes} writes`;
    };
    // These are counts, so the subjects do not disturb each other.
    await Promise.all(testbeds.map(measure));
    const what = `An idle worker in ${counted(idleMs / 1000)} s`;
    return [{ what, figures, target: "only lease renewals" }];
  });
};
