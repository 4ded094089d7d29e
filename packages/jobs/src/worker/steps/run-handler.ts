import {
  checkChild,
  checkChildren,
  checkOnComplete,
  isChildJob,
} from "../../api/argument-checks.js";
import type { Job, JobHandler } from "../../api/handler-types.js";
import { storableJson } from "../../store/prepare-job.js";
import type { AttemptPort } from "./attempt-port.js";
import { JobSteps } from "./job-steps.js";

const progressBytesMax = 4_096;

/** Calls a handler with its `job`, and resolves to its result. It never settles once the job is parked. */
export async function runHandler<Data>(
  port: AttemptPort<Data>,
  handler: JobHandler<Data, unknown>,
): Promise<unknown> {
  const run: Run = { steps: undefined };
  try {
    return await handler(jobOf(port, run));
  } finally {
    if (run.steps !== undefined) await run.steps.end();
  }
}

/** Most jobs have no steps, so these are made on first use. */
interface Run {
  steps: JobSteps | undefined;
}

function jobOf<Data>(port: AttemptPort<Data>, run: Run): Job<Data> {
  const steps = (): JobSteps => {
    run.steps ??= new JobSteps(port);
    return run.steps;
  };
  const { id, data, group, attempt, attemptsMax } = port.attempt;
  return {
    id,
    data,
    group,
    attempt,
    attemptsMax,
    token: port.token,
    get signal() {
      return port.signal;
    },
    onComplete(write) {
      checkOnComplete({ write });
      run.steps?.checkOutsideSteps();
      port.addWrite(write);
    },
    progress(value) {
      port.report(storableJson(value ?? null, "progress: the value", progressBytesMax));
    },
    step(name, work, options) {
      return steps().step(name, work, options);
    },
    sleep(name, delayMs) {
      return steps().sleep(name, delayMs);
    },
    waitFor(name, options) {
      return steps().waitFor(name, options);
    },
    child(name, queue, data, options) {
      const check = () => checkChild({ name, queue, options });
      return steps().children(name, check, { queue, jobs: [{ ...options, data }], returns: "one" });
    },
    children(name, queue, jobs, options) {
      const check = () => {
        checkChildren({ name, queue, jobs, options });
        for (let at = 0; at < jobs.length; at++) isChildJob(jobs[at], "children", `jobs[${at}]`);
      };
      const returns = options?.allSettled ? "settled" : "all";
      return steps().children<never>(name, check, { queue, jobs, returns });
    },
  };
}
