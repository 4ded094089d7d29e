import { quantile } from "../judge/statistics.js";
import { rate, times } from "../report/text.js";
import type { Subject } from "./job-calls.js";
import type { JobChild } from "./job-child.js";
import {
  type JobContext,
  type JobRow,
  type Measure,
  medianRatio,
  type Shape,
  summary,
} from "./job-rows.js";
import { runJobs, withTestbeds } from "./testbed.js";

interface Team {
  readonly subject: Subject;
  readonly producer: JobChild;
  readonly workers: readonly JobChild[];
}

/**
 * Each shape warms up for this many times `durationMs`. One slot and many slots keep different code
 * busy, and each worker process compiles its own.
 */
const warmUpRuns = 10;
const jobsMin = 100;
/** Stays below the default `jobsMax` of `queue()`. */
const jobsMax = 90_000;

/** Measures how fast workers with an empty handler work off a backlog. The subjects take turns. */
export const throughput: Measure = (context) =>
  withTestbeds(context, context.subjects, "throughput", async (testbeds) => {
    const processesMax = Math.max(...context.shapes.map(({ processes }) => processes));
    const teams: Team[] = [];
    for (const testbed of testbeds) {
      context.progress(`starting ${testbed.subject}`);
      await testbed.startStore();
      const producer = await testbed.start("producer");
      const workers = await testbed.startWorkers(processesMax);
      teams.push({ subject: testbed.subject, producer, workers });
    }
    const rows: JobRow[] = [];
    for (const shape of context.shapes) rows.push(...(await measureShape(context, teams, shape)));
    return rows;
  });

async function measureShape(
  context: JobContext,
  teams: readonly Team[],
  shape: Shape,
): Promise<JobRow[]> {
  const { processes, slots } = shape;
  const what = `Jobs/s, processes × slots: ${processes} × ${slots}`;
  context.progress(`${what}, warming up`);
  // The first rate is that of the warm-up. It only sizes the next backlog.
  const rates = new Map<Subject, number[]>();
  for (const team of teams) rates.set(team.subject, [await warmUp(context, team, shape)]);
  for (let repetition = 1; repetition <= context.repetitions; repetition++) {
    context.progress(`${what}, ${repetition} of ${context.repetitions}`);
    for (const team of teams) {
      const earlier = rates.get(team.subject)!;
      earlier.push(await jobsPerSecond(team, shape, jobsFor(context, earlier.at(-1)!)));
    }
  }
  const reference = rates.get("BullMQ on Valkey")?.slice(1);
  const figures: JobRow["figures"] = {};
  const slower: JobRow["slower"] = {};
  for (const [subject, [, ...measured]] of rates) {
    const isCompared =
      reference !== undefined && (subject === "queue()" || subject === "BullMQ backend");
    const ratio = isCompared ? medianRatio(measured, reference) : undefined;
    figures[subject] = summary(measured, rate) + (ratio === undefined ? "" : ` (${times(ratio)}×)`);
    if (ratio !== undefined && ratio < 1) slower[subject] = `${processes} × ${slots}`;
  }
  const row = { what, figures, slower, target: "1.3×; backend 0.8×" };
  const [ours, sqlite] = [rates.get("queue()"), rates.get("plainjob on SQLite")];
  if (ours === undefined || sqlite === undefined) return [row];
  const ratio = times(medianRatio(ours.slice(1), sqlite.slice(1)));
  return [row, { what: "The same, to plainjob", figures: { "queue()": ratio }, target: "" }];
}

/** Returns the rate at the end of the warm-up. */
async function warmUp(context: JobContext, team: Team, shape: Shape): Promise<number> {
  let perSecond = 1_000;
  for (let run = 0; run < warmUpRuns; run++)
    perSecond = await jobsPerSecond(team, shape, jobsFor(context, perSecond));
  return perSecond;
}

function jobsFor({ durationMs }: JobContext, perSecond: number): number {
  return Math.min(jobsMax, Math.max(jobsMin, Math.round((perSecond * durationMs) / 1000)));
}

/** Leaves out the first and last tenth of the jobs, when workers are starting or running dry. */
async function jobsPerSecond(
  { producer, workers }: Team,
  { processes, slots }: Shape,
  count: number,
): Promise<number> {
  await producer.call("fill", count);
  const { runs } = await runJobs(workers.slice(0, processes), { slots }, count);
  const startsMs = runs.map(({ startedMs }) => startedMs);
  return (0.8 * count * 1000) / (quantile(startsMs, 0.9) - quantile(startsMs, 0.1));
}
