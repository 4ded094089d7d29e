import { setTimeout as delay } from "node:timers/promises";
import { SCHEDULE_PERIOD_MS } from "../jobs/bench-queue.ts";
import type { JobRun } from "../jobs/job-calls.ts";
import { type JobContext, type JobRow, type Measure, summary } from "../jobs/job-rows.ts";
import { runJobs } from "../jobs/testbed.ts";
import { quantile } from "../judge/statistics.ts";
import { millis } from "../report/text.ts";
import { scheduledRuns } from "./check-runs.ts";
import { checkCompleted, inTurns, type Team, withTeams } from "./teams.ts";

const settings = { slots: 16 };
const delayMs = 1_000;
const gapMs = 20;
/** Lets a product notice its new schedules before the first due time that counts. */
const noticeMs = 1_500;

/** Measures how long after their due time delayed jobs start. They become due one after the other. */
export const delays: Measure = (context) =>
  withTeams(context, { label: "delays", workers: 1 }, (teams) => {
    const count = context.isQuick ? 5 : 200;
    const what = `${1000 / gapMs} delayed jobs a second`;
    return lateRows(context, teams, what, async (team) => {
      const { runs } = await runJobs(team.workers, settings, count, () =>
        team.producer.call("addDelayed", count, { delayMs, gapMs }),
      );
      await checkCompleted(team, runs, count);
      return runs;
    });
  });

/** Measures the same for the jobs of many schedules, which are all due at once. */
export const schedules: Measure = (context) =>
  withTeams(context, { label: "schedules", workers: 1, needs: "schedules" }, (teams) => {
    const [count, times] = context.isQuick ? [5, 1] : [100, 2];
    return lateRows(context, teams, `${count} schedules at once`, async (team, repetition) => {
      const worker = team.workers[0]!;
      // A product that checks once a second is as late as its start was, so spread the starts evenly.
      const phaseMs = (1000 * (repetition + 0.5)) / context.repetitions;
      await delay((1000 + phaseMs - (Date.now() % 1000)) % 1000);
      await worker.call("schedule", count);
      await worker.call("work", settings);
      const firstMs = SCHEDULE_PERIOD_MS * Math.ceil((Date.now() + noticeMs) / SCHEDULE_PERIOD_MS);
      // A job that is later than this counts as skipped.
      await delay(firstMs + (times - 0.1) * SCHEDULE_PERIOD_MS - Date.now());
      await worker.call("unschedule");
      const runs = await worker.call("stop");
      return scheduledRuns(team.subject, runs, { schedules: count, firstMs, times });
    });
  });

/** Returns a row for the median and one for the 99th percentile, each taken within a repetition. */
async function lateRows(
  context: JobContext,
  teams: readonly Team[],
  what: string,
  measure: (team: Team, repetition: number) => Promise<readonly JobRun[]>,
): Promise<JobRow[]> {
  context.progress(`${what}, warming up`);
  for (const team of context.isQuick ? [] : teams) await measure(team, 0);
  const all = await inTurns(context, teams, what, measure);
  return Object.entries({ median: 0.5, p99: 0.99 }).map(([name, share]) => {
    const figures: JobRow["figures"] = {};
    for (const [subject, repetitions] of all) {
      const latesMs = repetitions.map((runs) => runs.map(({ waitedMs }) => waitedMs));
      figures[subject] = summary(
        latesMs.map((one) => quantile(one, share)),
        millis,
      );
    }
    return { what: `Late, ms: ${what}, ${name}`, figures, target: "" };
  });
}
