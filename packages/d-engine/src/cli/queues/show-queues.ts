import { type JobInfo, type JobState, queue } from "@d-engine/jobs";
import {
  type BullmqSummary,
  type QueueSummary,
  readBullmqQueues,
  readQueue,
  readQueues,
} from "@d-engine/jobs/internal";
import type { CliIo } from "../cli-io.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { table, timeCell } from "../listings/table.js";
import { type RemoteOptions, withClient } from "../remote-options.js";
import {
  JOB_STATES,
  jobLines,
  jobsIn,
  jobTable,
  jsonJob,
  notFound,
  queueNotFound,
} from "./job-output.js";

export interface ShowQueueOptions extends RemoteOptions {
  readonly state?: JobState;
  readonly limit: number;
}

const queuesMax = 1_000;

export async function listQueues(options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const bounds = { limit: queuesMax + 1 };
  const [own, others] = await withClient(options, (client) =>
    Promise.all([readQueues(client, bounds), readBullmqQueues(client, bounds)]),
  );
  const [queues, bullmq] = [own.slice(0, queuesMax), others.slice(0, queuesMax)];
  const more = Math.max(own.length, others.length) > queuesMax;
  if (options.json) io.out(`${JSON.stringify({ queues: queues.map(jsonQueue), bullmq, more })}\n`);
  else {
    const tables = [queueTable(queues), bullmqTable(bullmq)].filter((lines) => lines.length > 1);
    io.out(`${tables.map((lines) => lines.join("\n")).join("\n\n") || "there are no queues"}\n`);
  }
  if (more) io.err(`d-engine: only the first ${queuesMax} queues are listed`);
  return EXIT.ok;
}

export function showQueue(name: string, options: ShowQueueOptions, io: CliIo): Promise<ExitCode> {
  const { state, limit } = options;
  const states = state === undefined ? JOB_STATES : [state];
  return withClient(options, async (client) => {
    const source = queue(client, name);
    const summary = await readQueue(client, name);
    if (summary === undefined) return queueNotFound(name, io);
    const jobs: JobInfo[] = [];
    for (const one of states) for await (const job of jobsIn(source, one, limit)) jobs.push(job);
    const more = states.some((one) => summary.counts[one] > limit);
    if (options.json) {
      io.out(`${JSON.stringify({ ...jsonQueue(summary), jobs: jobs.map(jsonJob), more })}\n`);
    } else {
      print([...queueTable([summary]), ...(jobs.length === 0 ? [] : ["", ...jobTable(jobs)])], io);
    }
    if (more)
      io.err(`d-engine: only ${limit} jobs per state are listed; raise --limit to see more`);
    return EXIT.ok;
  });
}

export async function showJob(
  name: string,
  id: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const job = await withClient(options, (client) => queue(client, name).get(id));
  if (job === undefined) return notFound(name, `job ${JSON.stringify(id)}`, io);
  print(options.json ? [JSON.stringify(jsonJob(job))] : jobLines(job), io);
  return EXIT.ok;
}

function queueTable(queues: readonly QueueSummary[]): string[] {
  const counted = JOB_STATES.map((state) => state.toUpperCase());
  const rows = queues.map(({ name, counts, workers, oldestWaitingAt, isPaused }) => [
    name,
    ...JOB_STATES.map((state) => String(counts[state])),
    String(workers),
    timeCell(oldestWaitingAt ?? null),
    isPaused ? "yes" : "",
  ]);
  return table(["NAME", ...counted, "WORKERS", "WAITING SINCE", "PAUSED"], rows);
}

function bullmqTable(queues: readonly BullmqSummary[]): string[] {
  const states = [...JOB_STATES, "waiting-children"] as const;
  return table(
    ["BULLMQ QUEUE", ...states.map((state) => state.toUpperCase())],
    queues.map(({ name, counts }) => [name, ...states.map((state) => String(counts[state]))]),
  );
}

function jsonQueue({ name, isPaused, counts, workers, oldestWaitingAt }: QueueSummary): object {
  const waitingSince = timeCell(oldestWaitingAt ?? null) || null;
  return { name, paused: isPaused, counts, workers, waitingSince };
}

function print(lines: readonly string[], io: CliIo): void {
  io.out(`${lines.join("\n")}\n`);
}
