import { times, whole } from "../report/text.ts";
import type { JobChild } from "./job-child.ts";
import {
  counted,
  type JobContext,
  type JobRow,
  type Measure,
  medianRatio,
  summary,
} from "./job-rows.ts";
import { sum, Testbed } from "./testbed.ts";

interface Backlog {
  readonly jobs: number;
  /** 0 for jobs without a group. */
  readonly groups: number;
}

const slots = 8;
/** Jobs between two refills, few enough that the small backlog stays near its size. */
const stepJobs = 500;
const warmUpRepetitions = 3;

/** Compares the cost of a job in a small and a large backlog. */
export const backlogCost: Measure = (context) =>
  compare(context, "jobs", { jobs: 1_000, groups: 0 }, { jobs: context.backlog, groups: 0 });

/** Compares the cost of a job among few and many groups, with backlogs of the same size. */
export const groupCost: Measure = (context) => {
  const groups = Math.ceil(context.backlog / 100);
  const jobs = 3 * groups;
  return compare(context, "groups", { jobs, groups: Math.ceil(groups / 10) }, { jobs, groups });
};

async function compare(
  context: JobContext,
  unit: keyof Backlog,
  small: Backlog,
  large: Backlog,
): Promise<JobRow[]> {
  await using smallBed = new Testbed(context, "queue()", `few ${unit}`);
  await using largeBed = new Testbed(context, "queue()", `many ${unit}`);
  const measureSmall = await prepare(context, smallBed, small);
  const measureLarge = await prepare(context, largeBed, large);
  const [few, many]: [number[], number[]] = [[], []];
  for (let repetition = -warmUpRepetitions; repetition < context.repetitions; repetition++) {
    const [inSmall, inLarge] = [await measureSmall(), await measureLarge()];
    if (repetition < 0) continue;
    few.push(inSmall);
    many.push(inLarge);
  }
  const what = `CPU µs per job among ${counted(large[unit])} ${unit}, and to ${counted(small[unit])}`;
  const grown = `${summary(many, whole)} (${times(medianRatio(many, few))}×)`;
  return [{ what, figures: { "queue()": grown }, target: "at most 1.3×" }];
}

/** Fills a queue. Returns a function that measures the CPU time per job of host and worker. */
async function prepare(context: JobContext, testbed: Testbed, { jobs, groups }: Backlog) {
  context.progress(`adding ${counted(jobs)} jobs`);
  const host = await testbed.startStore();
  const producer = await testbed.start("producer");
  const worker = await testbed.start("worker");
  await producer.call("configure", { jobsMax: 2 * (jobs + stepJobs) });
  await producer.call("fill", jobs, groups);
  const count = Math.min(stepJobs, Math.ceil(jobs / 2));
  return async (): Promise<number> => {
    let [ran, micros] = [0, 0];
    for (let step = 0; step < context.durationMs / 250; step++) {
      const before = await cpuMicros([host, worker]);
      const taken = await worker.call("workOff", count, { slots });
      micros += (await cpuMicros([host, worker])) - before;
      ran += taken;
      await producer.call("fill", taken, groups);
    }
    return micros / ran;
  };
}

async function cpuMicros(processes: readonly JobChild[]): Promise<number> {
  return sum(await Promise.all(processes.map((child) => child.call("cpuMicros"))));
}
