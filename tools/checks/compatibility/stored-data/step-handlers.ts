/*
 * The handlers of an application that is upgraded while its jobs are paused. A release runs them in
 * `fill-steps.ts`, and the current build in `describe-steps.ts`. Fixtures contain the names and
 * results of their steps, so add a handler instead of changing one.
 */
import { EventEmitter, once } from "node:events";
import type { EngineClient } from "../../../../src/index.ts";
import type { Job, OutputEvent, Queue, StepContext } from "../../../../src/jobs/index.ts";
import { HOUR_MS, type JobPackages } from "./job-content.ts";

/** Runs a step whose result says which build ran it, as in "first by old". */
type Step = (name: string, options?: { attempts?: number }) => Promise<string>;
type Build = "old" | "new";
type Middle = (job: Job<string>, step: Step, build: Build) => Promise<unknown>;

const anHour = { timeoutMs: HOUR_MS };

/** The part of each job between its steps `first` and `last`, by the first word of the job's data. */
const middles: Readonly<Record<string, Middle>> = {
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

  // The handlers from here on need 0.5.0.
  backoff: (job, _, build) =>
    job.step(
      "flaky",
      ({ attempt, idempotencyKey }) => {
        if (build === "old" || job.data === "backoff in vain") throw new Error(idempotencyKey);
        return { attempt, idempotencyKey };
      },
      { attempts: 3, backoff: { fixedMs: HOUR_MS } },
    ),
  caught: async (job, step) => {
    try {
      return await step("broken", job.data === "caught with attempts" ? { attempts: 1 } : {});
    } catch (error) {
      const { name, cause } = error as Error;
      const { message } = (cause ?? error) as Error;
      return [name, message, await step("fallback"), await job.waitFor("go")];
    }
  },
  // Only the journal knows the winner, because a replay has both results at once.
  decided: async (job, step) => {
    const race = new EventEmitter();
    const decided = once(race, "decided");
    const slow = job.step("slow", () => decided.then(() => "slow"));
    const winner = await Promise.race([slow, job.step("fast", () => "fast")]);
    race.emit("decided");
    return [await step(`after ${winner}`), await slow, await job.waitFor("go")];
  },
  mailbox: async (job) => {
    const messages = [await job.receive("before")];
    await job.waitFor("go");
    while (messages.at(-1) !== "end") messages.push(await job.receive(`after ${messages.length}`));
    return messages;
  },
  output: async (job, _, build) => {
    job.emit(`before by ${build}`);
    const answer = ({ emit, attempt }: StepContext) => {
      for (const value of [`attempt ${attempt}`, { list: [1.5, "значение"] }]) emit(value);
      if (attempt === 1) throw new Error("the answer broke off");
    };
    await job.step("answer", answer, { attempts: 2, backoff: { fixedMs: 1 } });
    job.emit(`between by ${build}`);
    await job.waitFor("go");
    job.emit(`after by ${build}`);
  },
  canceled: async (job, step) => {
    try {
      return [await step("book"), await job.waitFor("paid")];
    } catch (error) {
      return [(error as Error).name, await step("release")];
    }
  },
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
export function stepHandler(build: Build, runs: string[] = []) {
  return async (job: Job<string>): Promise<unknown[]> => {
    const step: Step = (name, options) => {
      const run = () => {
        runs.push(`${job.data}: ${name}`);
        if (name === "broken" && build === "old") throw new RangeError("the step went wrong");
        return `${name} by ${build}`;
      };
      return job.step(name, run, options);
    };
    const middle = middles[job.data.split(" ")[0]!]!;
    return [await step("first"), await middle(job, step, build), await step("last")];
  };
}

/** Inspects every job without changing any. Returns plain JSON, by the job's data. */
export async function readSteps({ flows, pieces }: StepQueues): Promise<Record<string, object>> {
  const found: Record<string, object> = {};
  for (const jobs of [flows, pieces]) {
    for (const state of ["waiting", "delayed", "active", "completed", "failed"] as const) {
      for (const { id, data } of (await jobs.list(state)).jobs) {
        const { reason, ...job } = (await jobs.inspect(id))!;
        const output = data === "output" ? await readOutput(jobs, id) : undefined;
        // The wording of a reason may change.
        found[data] = { ...job, reason: reason && { ...reason, message: undefined }, output };
      }
    }
  }
  return JSON.parse(JSON.stringify(found));
}

/** Returns the stored output of a job, from the start or after a cursor. */
export async function readOutput(jobs: Queue<string>, id: string, after?: string) {
  const events: OutputEvent[] = [];
  for await (const event of jobs.output(id, { after, follow: false })) events.push(event);
  return events;
}
