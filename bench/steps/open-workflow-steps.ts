import { setTimeout as delay } from "node:timers/promises";
import { connectOpenWorkflow, type OpenWorkflowStore } from "../peers/openworkflow.ts";
import { SLOTS, STEPS_PER_JOB, type StepRunner } from "./step-requests.ts";

/** A run that fails never reaches its last step. After this time, its status is reported. */
const runMsMax = 60_000;

/** Runs each job as a workflow whose steps call `work`. */
export async function openWorkflowSteps(
  store: OpenWorkflowStore,
  work: () => Promise<string>,
): Promise<StepRunner> {
  const { backend, client } = await connectOpenWorkflow(store);
  const onLastStep = new Map<number, () => void>();
  const workflow = client.defineWorkflow<number>({ name: "steps" }, async ({ input, step }) => {
    for (let n = 0; n < STEPS_PER_JOB; n++) await step.run({ name: `step ${n}` }, work);
    onLastStep.get(input)!();
  });
  let started = 0;
  // `result()` polls only once a second, so wait for the last step, and then poll much faster.
  const runJob = async (): Promise<void> => {
    const number = started++;
    const lastStep = new Promise<void>((resolve) => onLastStep.set(number, resolve));
    const { workflowRun } = await workflow.run(number);
    const giveUp = new AbortController();
    await Promise.race([lastStep, delay(runMsMax, undefined, { signal: giveUp.signal })]);
    giveUp.abort();
    for (;;) {
      const { status, error } = await backend.getWorkflowRun({ workflowRunId: workflowRun.id });
      if (status === "completed") break;
      if (status !== "running")
        throw new Error(`a run of OpenWorkflow is ${status}: ${JSON.stringify(error)}`);
      await delay(1);
    }
    onLastStep.delete(number);
  };
  return {
    runJob,
    // An idle worker polls once for each slot, which would slow down the other subjects.
    async around(load) {
      const worker = client.newWorker({ concurrency: SLOTS });
      await worker.start();
      try {
        return await load();
      } finally {
        await worker.stop();
      }
    },
  };
}
