/*
 * The handlers of an application that is upgraded while its jobs are paused. A release runs them in
 * `fill-steps.ts`, and the current build in `describe-steps.ts`. Fixtures contain the names and
 * results of their steps, so add a handler instead of changing one.
 */
import type { EngineClient } from "d-engine";
import type { Job, Queue } from "d-engine/jobs";
import { HOUR_MS, type JobPackages } from "./job-content.js";

/** Runs a step whose result says which build ran it, as in "first by old". */
type Step = (name: string) => Promise<string>;

const anHour = { timeoutMs: HOUR_MS };

/** The part of each job between its steps `first` and `last`, by the first word of the job's data. */
const middles: Readonly<Record<string, (job: Job<string>, step: Step) => Promise<unknown>>> = {
  plain: async (job) => job.data,
  sleep: (job) => job.sleep("nap", HOUR_MS),
  signal: (job) => job.waitFor("go"),
  timeout: (job) => job.waitFor("go", anHour),
  "timed-out": async (job) => [
    await job.waitFor("never", { timeoutMs: 1 }),
    await job.waitFor("go"),
  ],
  early: async (job) => [await job.waitFor("go"), await job.waitFor("early")],
  race: async (job, step) => {
    const winner = await Promise.race([job.waitFor("left"), job.waitFor("right")]);
    return [await step(`after ${winner}`), await job.waitFor("go")];
  },
  values: async (job) => [
    await job.step("nothing", () => undefined),
    await job.step("null", () => null),
    await job.step("a/b 🔑", () => ({ list: [1.5, "значение"] }), {
      onComplete: (tx) => tx.put("written-by-step", "once"),
    }),
    await job.waitFor("go"),
  ],
  throws: (_, step) => step("broken"),
  child: (job) => job.child("only", "pieces", "signal of child"),
  children: (job) => job.children("all", "pieces", childrenOf(job, "plain", "signal", "plain")),
  settled: async (job) => {
    const children = childrenOf(job, "throws", "signal");
    const outcomes = await job.children("all", "pieces", children, { allSettled: true });
    return outcomes.map(({ status }) => status);
  },
  failed: (job) => job.children("all", "pieces", childrenOf(job, "throws", "plain", "throws")),
};

function childrenOf({ data }: Job<string>, ...kinds: string[]) {
  return kinds.map((kind, at) => ({ data: `${kind} ${at} of ${data}`, attempts: 1 }));
}

export interface StepQueues {
  readonly flows: Queue<string>;
  /** The children of the jobs in `flows`. */
  readonly pieces: Queue<string>;
}

export function openStepQueues(queue: JobPackages["queue"], client: EngineClient): StepQueues {
  return { flows: queue<string>(client, "flows"), pieces: queue<string>(client, "pieces") };
}

/**
 * Returns the handler of both queues. It adds each step that it runs to `runs`, as "DATA: NAME". The
 * step `broken` throws only in the old build.
 */
export function stepHandler(build: "old" | "new", runs: string[] = []) {
  return async (job: Job<string>): Promise<unknown[]> => {
    const step: Step = (name) =>
      job.step(name, () => {
        runs.push(`${job.data}: ${name}`);
        if (name === "broken" && build === "old") throw new RangeError("the step went wrong");
        return `${name} by ${build}`;
      });
    const middle = middles[job.data.split(" ")[0]!]!;
    return [await step("first"), await middle(job, step), await step("last")];
  };
}

/** Inspects every job without changing any. Returns plain JSON, by the job's data. */
export async function readSteps({ flows, pieces }: StepQueues): Promise<Record<string, object>> {
  const found: Record<string, object> = {};
  for (const jobs of [flows, pieces]) {
    for (const state of ["waiting", "delayed", "active", "completed", "failed"] as const) {
      for (const { id, data } of (await jobs.list(state)).jobs) {
        const { reason, ...job } = (await jobs.inspect(id))!;
        // The wording of a reason may change.
        found[data] = { ...job, reason: reason && { ...reason, message: undefined } };
      }
    }
  }
  return JSON.parse(JSON.stringify(found));
}
