import { whole } from "../report/text.ts";
import { PAYLOAD_BYTES } from "./job-calls.ts";
import { counted, type JobRow, type Measure } from "./job-rows.ts";
import { Testbed } from "./testbed.ts";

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
