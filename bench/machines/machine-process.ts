/** One of three application processes. It adds jobs to a queue, and runs a worker for the same queue. */
import { setTimeout as delay } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { SharedEngine } from "d-engine";
import { queue } from "d-engine/jobs";
import { answerRequests } from "../asked-process.ts";
import { peer } from "../peers/peer-packages.ts";
import { CALLERS, type MachineRequest, type MachineTarget } from "./machine-requests.ts";

/** Adds a job with this many steps. */
type Add = (steps: number) => Promise<unknown>;
type Target<Kind> = Extract<MachineTarget, { readonly kind: Kind }>;
type Workflow = (steps: number) => Promise<void>;

interface Dbos {
  setConfig(config: object): void;
  launch(): Promise<void>;
  registerWorkflow(work: Workflow, options: { name: string }): Workflow;
  registerQueue(name: string, options: object): Promise<unknown>;
  startWorkflow(workflow: Workflow, options: { queueName: string }): Add;
  runStep(work: () => Promise<number>, options: { name: string }): Promise<number>;
}

interface Redis {
  info(section: string): Promise<string>;
  call(...command: readonly (string | number)[]): Promise<unknown>;
}

let add: Add | undefined;
let count = 0;

async function runSteps(steps: number, step: (at: number) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < steps; at++) await step(at);
  count += 1;
}

async function openEngine({ kind: _, ...settings }: Target<"d-engine">): Promise<Add> {
  // The processes compete for the cores, which must not cost the leader its role.
  const engine = await SharedEngine.start({ ...settings, electionTimeoutMs: 2_000 });
  await engine.waitReady({ timeoutMs: 60_000 });
  const jobs = queue<number>(engine.client(), "jobs");
  jobs.work((job) => runSteps(job.data, (at) => job.step(`step ${at}`, () => at)), {
    concurrency: CALLERS,
  });
  return (steps) => jobs.add(steps);
}

async function openBullmq({ port, waits }: Target<"bullmq">): Promise<Add> {
  const Redis = peer<new (options: object) => Redis>("ioredis");
  const connect = () => new Redis({ host: "127.0.0.1", port, maxRetriesPerRequest: null });
  const [adding, working] = [connect(), connect()];
  while ((await adding.info("replication")).match(/state=online/g)?.length !== 2) await delay(100);
  const confirm = (redis: Redis) => waits && redis.call("WAITAOF", 1, 1, 0);
  const defaultJobOptions = { removeOnComplete: 1_000 };
  const jobs = new Queue("jobs", { connection: adding as never, defaultJobOptions });
  const worker = new Worker<{ steps: number; at?: number }>(
    "jobs",
    (job) =>
      runSteps(job.data.steps, (at) =>
        job.updateData({ ...job.data, at }).then(() => confirm(working)),
      ),
    { connection: working as never, concurrency: CALLERS },
  );
  await worker.waitUntilReady();
  return (steps) => jobs.add("job", { steps }).then(() => confirm(adding));
}

async function openDbos({ url, executor }: Target<"dbos">): Promise<Add> {
  const { DBOS } = peer<{ DBOS: Dbos }>("@dbos-inc/dbos-sdk");
  const workflow = DBOS.registerWorkflow(
    (steps) => runSteps(steps, (at) => DBOS.runStep(async () => at, { name: `step ${at}` })),
    { name: "job" },
  );
  const pool = { systemDatabaseUrl: url, systemDatabasePoolSize: 20 };
  DBOS.setConfig({ name: "bench", executorID: executor, logLevel: "error", ...pool });
  await DBOS.launch();
  const polling = { minPollingIntervalMs: 10, onConflict: "always_update" };
  await DBOS.registerQueue("jobs", { workerConcurrency: CALLERS, ...polling });
  return (steps) => DBOS.startWorkflow(workflow, { queueName: "jobs" })(steps);
}

function open(target: MachineTarget): Promise<Add> {
  if (target.kind === "d-engine") return openEngine(target);
  return target.kind === "bullmq" ? openBullmq(target) : openDbos(target);
}

async function addAll(jobs: number, steps: number): Promise<void> {
  let left = jobs;
  const produce = async (): Promise<void> => {
    while (left-- > 0) await add!(steps);
  };
  await Promise.all(Array.from({ length: CALLERS }, produce));
}

answerRequests<MachineRequest, number>(async (request) => {
  if (request.kind === "open") add = await open(request.target);
  else if (request.kind === "add") await addAll(request.jobs, request.steps);
  return count;
});
