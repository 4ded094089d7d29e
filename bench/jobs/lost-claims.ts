import type { QueueSettings } from "d-engine/jobs";
import type { JobRow, Measure } from "./job-rows.js";
import { runJobs, Testbed } from "./testbed.js";

const processes = 4;
/** Long enough for all workers to be idle again before the next add. */
const gapMs = 25;

interface Backlog {
  readonly what: string;
  readonly slots: number;
  readonly config: QueueSettings;
  readonly target: number;
}

const backlogs: readonly Backlog[] = [
  { what: "backlog", slots: 2, config: {}, target: 0.1 },
  { what: "backlog", slots: 16, config: {}, target: 0.1 },
  { what: "concurrency limit of 8", slots: 16, config: { concurrency: 8 }, target: 1 },
  { what: "100 jobs per 100 ms", slots: 16, config: { rate: { max: 100, perMs: 100 } }, target: 1 },
];

/** Counts the claims that lose against another process. BullMQ on Valkey has no such claims. */
export const lostClaims: Measure = async (context) => {
  await using testbed = new Testbed(context, "queue()", "claims");
  await testbed.startStore();
  const producer = await testbed.start("producer");
  const workers = await testbed.startWorkers(processes);
  const rows: JobRow[] = [];
  const report = (what: string, slots: number, lostPerJob: number, target: number) =>
    rows.push({
      what: `Failed claims per job, ${processes} × ${slots}: ${what}`,
      figures: { "queue()": lostPerJob.toFixed(3) },
      target: `below ${target}`,
    });

  const count = Math.ceil(3 * context.durationMs);
  for (const [at, { what, slots, config, target }] of backlogs.entries()) {
    context.progress(what);
    for (const child of [producer, ...workers]) await child.call("open", "queue()", `claims-${at}`);
    await producer.call("configure", config);
    await producer.call("fill", count);
    report(what, slots, (await runJobs(workers, { slots }, count)).lostPerJob, target);
  }

  // This comes last, because code that is not compiled yet would miss its head start.
  for (const child of [producer, ...workers]) await child.call("open", "queue()", "claims-idle");
  const adds = Math.ceil(context.durationMs / 10);
  const idle = await runJobs(workers, { slots: 2 }, adds, () =>
    producer.call("trickle", adds, gapMs),
  );
  report("idle workers, single adds", 2, idle.lostPerJob, 0.5);

  return rows;
};
