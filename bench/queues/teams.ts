import type { JobLoad } from "../jobs/bench-queue.ts";
import type { JobRun } from "../jobs/job-calls.ts";
import type { JobChild } from "../jobs/job-child.ts";
import type { JobContext } from "../jobs/job-rows.ts";
import { type Feature, type Subject, TRAITS } from "../jobs/subjects.ts";
import { type Testbed, withTestbeds } from "../jobs/testbed.ts";
import { checkRanOnce } from "./check-runs.ts";

/** The processes that use one subject's queue. */
export interface Team {
  readonly subject: Subject;
  readonly producer: JobChild;
  readonly workers: readonly JobChild[];
}

interface TeamOptions {
  readonly label: string;
  readonly workers: number;
  readonly load?: JobLoad;
  /** Subjects without this feature are left out. */
  readonly needs?: Feature;
}

/** Runs `measure` with a new store and a team for each subject, and ends them afterwards. */
export function withTeams<Result>(
  context: JobContext,
  { label, workers, load = "plain", needs }: TeamOptions,
  measure: (teams: readonly Team[]) => Promise<Result>,
): Promise<Result> {
  const subjects = context.subjects.filter(
    (subject) => needs === undefined || TRAITS[subject].features.includes(needs),
  );
  return withTestbeds({ ...context, load }, subjects, label, async (testbeds) => {
    // Let every start end before one fails the row, so that no process starts after the cleanup.
    const starts = testbeds.map((testbed) => startTeam(testbed, workers));
    await Promise.allSettled(starts);
    return await measure(await Promise.all(starts));
  });
}

async function startTeam(testbed: Testbed, workers: number): Promise<Team> {
  // Our first process is the host, which must not add jobs. A peer's is an ordinary client.
  const first = await testbed.startStore();
  const producer = testbed.isOurs ? await testbed.start("producer") : first;
  return { subject: testbed.subject, producer, workers: await testbed.startWorkers(workers) };
}

/** Measures each team once in each repetition. The order alternates, so that a drift favors none. */
export async function inTurns<Figure>(
  context: JobContext,
  teams: readonly Team[],
  what: string,
  measure: (team: Team, repetition: number) => Promise<Figure>,
): Promise<Map<Subject, Figure[]>> {
  const figures = new Map(teams.map(({ subject }) => [subject, [] as Figure[]]));
  for (let repetition = 0; repetition < context.repetitions; repetition++) {
    context.progress(`${what}, ${repetition + 1} of ${context.repetitions}`);
    for (const team of repetition % 2 === 0 ? teams : teams.toReversed())
      figures.get(team.subject)!.push(await measure(team, repetition));
  }
  return figures;
}

/** Throws unless `count` jobs ran once each, and the store has recorded that all of them completed. */
export async function checkCompleted(
  { subject, producer }: Team,
  runs: readonly JobRun[],
  count: number,
): Promise<void> {
  checkRanOnce(subject, runs, count);
  const left = await producer.call("countUnfinished");
  if (left > 0) throw new Error(`${subject}: ${left} of ${count} jobs have not completed`);
}
