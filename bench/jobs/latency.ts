import { median } from "../judge/statistics.ts";
import { millis, times } from "../report/text.ts";
import { type JobRow, type Measure, medianRatio, summary } from "./job-rows.ts";
import { runJobs, withTestbeds } from "./testbed.ts";

const gapMs = 5;

/** Measures the time from `add` in one process to the handler in another, next to a plain put. */
export const latency: Measure = (context) =>
  withTestbeds(context, context.subjects, "latency", async (testbeds) => {
    const count = Math.ceil(context.durationMs / (3 * gapMs));
    const teams = [];
    for (const testbed of testbeds) {
      await testbed.startStore();
      const producer = await testbed.start("producer");
      const workers = await testbed.startWorkers(1);
      const warmUps = 10 * count;
      await runJobs(workers, { slots: 1 }, warmUps, () => producer.call("trickle", warmUps, 0));
      const [waitsMs, putsMs]: [number[], number[]] = [[], []];
      teams.push({ subject: testbed.subject, producer, workers, waitsMs, putsMs });
    }
    for (let repetition = 1; repetition <= context.repetitions; repetition++) {
      context.progress(`${repetition} of ${context.repetitions}`);
      for (const { producer, workers, waitsMs, putsMs } of teams) {
        const { runs } = await runJobs(workers, { slots: 1 }, count, async () =>
          putsMs.push(median(await producer.call("trickle", count, gapMs))),
        );
        waitsMs.push(median(runs.map(({ waitedMs }) => waitedMs)));
      }
    }
    const waits: JobRow["figures"] = {};
    for (const { subject, waitsMs, putsMs } of teams) {
      waits[subject] = `${summary(waitsMs, millis)} (${times(medianRatio(waitsMs, putsMs))} puts)`;
    }
    return [
      { what: "From add to the handler, idle queue, ms", figures: waits, target: "below 3 puts" },
    ];
  });
