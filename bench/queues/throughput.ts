import type { JobLoad } from "../jobs/bench-queue.ts";
import {
  counted,
  type JobContext,
  type JobRow,
  type Measure,
  medianRatio,
  type Shape,
  summary,
} from "../jobs/job-rows.ts";
import type { Subject } from "../jobs/subjects.ts";
import { runJobs } from "../jobs/testbed.ts";
import { quantile } from "../judge/statistics.ts";
import { rate, times } from "../report/text.ts";
import { checkGroupOrder } from "./check-runs.ts";
import { checkCompleted, inTurns, type Team, withTeams } from "./teams.ts";

interface Drain extends Shape {
  readonly load: JobLoad;
  /** 0 for jobs without a group. */
  readonly groups: number;
}

/**
 * Each shape warms up for this many times `durationMs`. One slot and many slots keep different code
 * busy, and each worker process compiles its own.
 */
const warmUpRuns = 10;
/** Some peers start jobs in bursts that fill all slots, so a rate needs several of them. */
const slotJobsMin = 10;
/** Stays below the default `jobsMax` of `queue()`. */
const jobsMax = 90_000;
const groupJobs = 5;
/** V8 needs about 20,000 jobs, and a backlog of groups has 5,000. */
const groupWarmUpRuns = 4;

/** Measures how fast workers with an empty handler work off a backlog. */
export const throughput: Measure = (context) => {
  const workers = Math.max(...context.shapes.map(({ processes }) => processes));
  return withTeams(context, { label: "throughput", workers }, async (teams) => {
    const rows: JobRow[] = [];
    for (const shape of context.shapes) {
      const what = `Jobs/s, processes × slots: ${shapeText(shape)}`;
      const figures = await compare(context, teams, what, { ...shape, load: "plain", groups: 0 });
      rows.push({ what, figures, target: "1.3× Valkey; backend 0.8×" });
    }
    return rows;
  });
};

/** Measures the same for many tenants, each of which runs one job at a time. */
export const groups: Measure = (context) => {
  const shape = context.shapes.at(-1)!;
  const count = context.isQuick ? 20 : 1_000;
  const what = `Jobs/s in ${counted(count)} groups: ${shapeText(shape)}`;
  const load = "groups";
  const options = { label: load, workers: shape.processes, load, needs: load } as const;
  return withTeams(context, options, async (teams) => {
    const figures = await compare(context, teams, what, { ...shape, load, groups: count });
    return [{ what, figures, target: "" }];
  });
};

/** Measures the same for jobs that each write a record. */
export const records: Measure = (context) => {
  const shape = context.shapes.at(-1)!;
  const what = `Jobs/s with a record: ${shapeText(shape)}`;
  const load = "records";
  return withTeams(context, { label: load, workers: shape.processes, load }, async (teams) => {
    const figures = await compare(context, teams, what, { ...shape, load, groups: 0 });
    return [{ what, figures, target: "" }];
  });
};

function shapeText({ processes, slots }: Shape): string {
  return `${processes} × ${slots}`;
}

async function compare(
  context: JobContext,
  teams: readonly Team[],
  what: string,
  drain: Drain,
): Promise<JobRow["figures"]> {
  const latest = new Map<Team, number>();
  const measure = async (team: Team): Promise<number> => {
    latest.set(team, await jobsPerSecond(team, drain, jobsFor(context, drain, latest.get(team))));
    return latest.get(team)!;
  };
  context.progress(`${what}, warming up`);
  for (const team of context.isQuick ? [] : teams)
    for (let run = 0; run < (drain.groups > 0 ? groupWarmUpRuns : warmUpRuns); run++)
      await measure(team);
  const rates = await inTurns(context, teams, what, measure);
  const figures: JobRow["figures"] = {};
  for (const [subject, own] of rates) figures[subject] = summary(own, rate) + ratio(rates, subject);
  return figures;
}

/** Compares `queue()` with each peer, and our backend for BullMQ with BullMQ's own. */
function ratio(rates: ReadonlyMap<Subject, number[]>, subject: Subject): string {
  const [ours, theirs] =
    subject === "BullMQ backend"
      ? [rates.get(subject), rates.get("BullMQ on Valkey")]
      : [rates.get("queue()"), rates.get(subject)];
  return ours && theirs && ours !== theirs ? ` (${times(medianRatio(ours, theirs))}×)` : "";
}

/** Sizes the backlog from the last rate. Groups have a fixed backlog, because their length matters. */
function jobsFor({ durationMs }: JobContext, drain: Drain, perSecond = 0): number {
  if (drain.groups > 0) return groupJobs * drain.groups;
  const jobsMin = slotJobsMin * drain.processes * drain.slots;
  return Math.min(jobsMax, Math.max(jobsMin, Math.round((perSecond * durationMs) / 1000)));
}

/** Leaves out the first and last tenth of the jobs, when workers are starting or running dry. */
async function jobsPerSecond(team: Team, drain: Drain, count: number): Promise<number> {
  const { subject, producer, workers } = team;
  await producer.call("fill", count, drain.groups);
  const { runs } = await runJobs(workers.slice(0, drain.processes), { slots: drain.slots }, count);
  await checkCompleted(team, runs, count);
  if (drain.groups > 0) checkGroupOrder(subject, runs, drain.groups);
  if (drain.load === "records") {
    const written = await producer.call("takeRecords");
    if (written !== count) throw new Error(`${subject}: ${count} jobs wrote ${written} records`);
  }
  const startsMs = runs.map(({ startedMs }) => startedMs);
  return (0.8 * count * 1000) / (quantile(startsMs, 0.9) - quantile(startsMs, 0.1));
}
