/** Adds and runs jobs of one kind. Every response is the CPU time of this process in microseconds. */
import assert from "node:assert/strict";
import { type EngineClient, SharedEngine } from "d-engine";
import { type Job, queue } from "d-engine/jobs";
import { answerRequests } from "../asked-process.ts";
import { PAYLOAD_BYTES } from "../jobs/job-calls.ts";
import { type CostRequest, GROUP_JOBS, type Kind, RESULT_BYTES, SLOTS } from "./cost-requests.ts";

interface Data {
  readonly number: number;
  readonly text: string;
}

const text = "x".repeat(PAYLOAD_BYTES - JSON.stringify({ number: 1000, text: "" }).length);
const result = "r".repeat(RESULT_BYTES);

let client: EngineClient;
/** `runs` counts the handler's calls for each job. */
let last = { kind: "plain" as Kind, runs: [] as number[], round: 0 };

function handle(kind: Kind, job: Job<Data>): unknown {
  if (kind === "onComplete")
    job.onComplete((tx) => tx.put(`records/${last.round}/${job.data.number}`, text));
  return kind === "result" ? result : undefined;
}

async function run(kind: Kind, count: number): Promise<void> {
  const runs = new Array<number>(count).fill(0);
  last = { kind, runs, round: last.round + 1 };
  const jobs = queue<Data>(client, kind);
  const groups = Math.ceil(count / GROUP_JOBS);
  const items = runs.map((_, number) => ({
    data: { number, text },
    ...(kind === "group" && { group: `tenant-${number % groups}` }),
  }));
  const { promise: allRan, resolve, reject: onError } = Promise.withResolvers<void>();
  let left = count;
  const startWorker = () =>
    jobs.work(
      (job) => {
        runs[job.data.number]! += 1;
        if (--left === 0) resolve();
        return handle(kind, job);
      },
      { concurrency: SLOTS, onError },
    );
  if (kind !== "parent") {
    await jobs.addMany(items);
    await using _worker = startWorker();
    return await allRan;
  }
  const parents = queue(client, "parents");
  await using _worker = startWorker();
  await using _parent = parents.work(
    async (job) => (await job.children("all", jobs, items)).length,
    { onError },
  );
  const { id } = await parents.add(null);
  const [results] = await Promise.all([parents.result(id), allRan]);
  assert.equal(results, count, "the parent must get a result from each child");
}

async function verify(): Promise<void> {
  const { kind, runs, round } = last;
  assert.deepEqual(new Set(runs), new Set([1]), `each job of the kind ${kind} must run once`);
  const { waiting, delayed, active, failed } = await queue(client, kind).counts();
  assert.equal(
    waiting + delayed + active + failed,
    0,
    `all jobs of the kind ${kind} must complete`,
  );
  if (kind !== "onComplete") return;
  const deleted = await client.deleteRange({ prefix: `records/${round}/` });
  assert.equal(deleted, runs.length, "each job must write its record");
}

answerRequests<CostRequest, number>(async (request) => {
  if (request.kind === "open") client = (await SharedEngine.start(request.dataDir)).client();
  else if (request.kind === "run") await run(request.jobKind, request.count);
  else if (request.kind === "verify") await verify();
  const { user, system } = process.cpuUsage();
  return user + system;
});
