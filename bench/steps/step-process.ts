/** Runs jobs of several steps on one store. Each caller starts a job and waits for its result. */
import { setTimeout as delay } from "node:timers/promises";
import { type EngineClient, SharedEngine } from "d-engine";
import { queue } from "d-engine/jobs";
import { answerRequests } from "../asked-process.ts";
import { peer } from "../peers/peer-packages.ts";
import { openWorkflowSteps } from "./open-workflow-steps.ts";
import {
  RESULT_BYTES,
  SLOTS,
  STEPS_PER_JOB,
  type StepRequest,
  type StepRunner,
  type StepTarget,
} from "./step-requests.ts";

interface Dbos {
  setConfig(config: object): void;
  launch(): Promise<void>;
  registerWorkflow(work: () => Promise<void>, options: { name: string }): () => Promise<void>;
  runStep(work: () => Promise<string>, options: { name: string }): Promise<string>;
}

const result = "r".repeat(RESULT_BYTES);
let stepsRun = 0;
const work = async () => {
  stepsRun += 1;
  return result;
};

let client: EngineClient | undefined;
let start: (() => StepRunner) | undefined;
let runner: StepRunner | undefined;

async function open(target: StepTarget): Promise<void> {
  if (target.kind === "dbos") {
    const { DBOS } = peer<{ DBOS: Dbos }>("@dbos-inc/dbos-sdk");
    const steps = async () => {
      for (let n = 0; n < STEPS_PER_JOB; n++) await DBOS.runStep(work, { name: `step ${n}` });
    };
    const workflow = DBOS.registerWorkflow(steps, { name: "steps" });
    DBOS.setConfig({ name: "bench", systemDatabaseUrl: target.url, logLevel: "error" });
    await DBOS.launch();
    start = () => ({ runJob: () => workflow() });
    return;
  }
  if (target.kind === "openworkflow") {
    const opened = await openWorkflowSteps(target.store, work);
    start = () => opened;
    return;
  }
  client = (await SharedEngine.start(target.folder)).client();
  const jobs = queue(client, "steps");
  // The host of a guest gets no load, and so starts no worker.
  start = () => {
    jobs.work(
      async (job) => {
        for (let n = 0; n < STEPS_PER_JOB; n++) await job.step(`step ${n}`, work);
      },
      { concurrency: SLOTS },
    );
    return { runJob: async () => await jobs.result((await jobs.add(null)).id) };
  };
}

async function load(callers: number, durationMs: number): Promise<number> {
  let jobs = 0;
  stepsRun = 0;
  const startedMs = performance.now();
  const loop = async (): Promise<void> => {
    for (; performance.now() - startedMs < durationMs; jobs++) await runner!.runJob();
  };
  await Promise.all(Array.from({ length: callers }, loop));
  if (stepsRun !== jobs * STEPS_PER_JOB) throw new Error(`${jobs} jobs ran ${stepsRun} steps`);
  return (jobs * STEPS_PER_JOB * 1000) / (performance.now() - startedMs);
}

async function sleep(count: number): Promise<void> {
  const jobs = queue(client!, "sleepers");
  await jobs.addMany(Array.from({ length: count }, () => ({ data: null })));
  jobs.work((job) => job.sleep("a day", 86_400_000), { concurrency: SLOTS });
  while ((await jobs.counts()).delayed < count) await delay(200);
}

answerRequests<StepRequest, number | undefined>(async (request) => {
  if (request.kind === "load") {
    runner ??= start!();
    const measure = () => load(request.callers, request.durationMs);
    return await (runner.around?.(measure) ?? measure());
  }
  if (request.kind === "revision") return (await client!.range("any")).revision;
  await (request.kind === "open" ? open(request.target) : sleep(request.jobs));
  return undefined;
});
