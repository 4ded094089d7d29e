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

/** Jobs per second of `durationMs` that let V8 compile the code and fill the completed list. */
const warmUpJobs = 15_000;
const jobsMin = 100;
/** Stays below the default `jobsMax` of `queue()`. */
const jobsMax = 90_000;

/** Measures how fast workers with an empty handler work off a backlog. The subjects take turns. */
export const throughput: Measure = (context) =>
  withTestbeds(context, context.subjects, "throughput", async (testbeds) => {
    const processesMax = Math.max(...context.shapes.map(({ processes }) => processes));
    const teams: Team[] = [];
    for (const testbed of testbeds) {
      context.progress(`warming up ${testbed.subject}`);
      await testbed.startStore();
      const producer = await testbed.start("producer");
      const workers = await testbed.startWorkers(processesMax);
      const team = { subject: testbed.subject, producer, workers };
      await jobsPerSecond(
        team,
        { processes: processesMax, slots: 16 },
        jobsFor(context, warmUpJobs),
      );
      teams.push(team);
    }
    const rows: JobRow[] = [];
    for (const shape of context.shapes) rows.push(await measureShape(context, teams, shape));
    return rows;
  });

async function measureShape(
  context: JobContext,
  teams: readonly Team[],
  shape: Shape,
): Promise<JobRow> {
  const { processes, slots } = shape;
  const what = `Jobs/s, processes × slots: ${processes} × ${slots}`;
  const rates = new Map(teams.map(({ subject }) => [subject, [] as number[]]));
  // Repetition 0 only finds the backlog size that lasts for `durationMs`.
  for (let repetition = 0; repetition <= context.repetitions; repetition++) {
    context.progress(`${what}, ${repetition} of ${context.repetitions}`);
    for (const team of teams) {
      const earlier = rates.get(team.subject)!;
      earlier.push(await jobsPerSecond(team, shape, jobsFor(context, earlier.at(-1) ?? 1_000)));
    }
  }
  const reference = rates.get("BullMQ on Valkey")?.slice(1);
  const figures: JobRow["figures"] = {};
  const slower: JobRow["slower"] = {};
  for (const [subject, [, ...measured]] of rates) {
    const isCompared = reference !== undefined && subject !== "BullMQ on Valkey";
    const ratio = isCompared ? medianRatio(measured, reference) : undefined;
    figures[subject] = summary(measured, rate) + (ratio === undefined ? "" : ` (${times(ratio)}×)`);
    if (ratio !== undefined && ratio < 1) slower[subject] = `${processes} × ${slots}`;
  }
  return { what, figures, slower, target: "1.3×; backend 0.8×" };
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
