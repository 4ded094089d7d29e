import { shellWord } from "../../base/shell-word.ts";
import {
  misspellingHint,
  QUEUE_STATES,
  readQueueList,
  readQueueStatus,
} from "../../console/queues/queue-catalog.ts";
import type {
  InspectedJob,
  InspectedState,
  QueueInspector,
} from "../../jobs/inspect/queue-inspector.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { type RemoteOptions, withClient } from "../remote-options.ts";
import { type QueueOptions, withQueue } from "./find-queue.ts";
import { jobLines, jsonDetails } from "./job-details.ts";
import { jobTable, jsonJob, notFound, print, queueNotFound } from "./job-output.ts";
import { historyTable, jsonMinute, jsonQueue, queueLines, queueTable } from "./queue-output.ts";

export interface ShowQueueOptions extends QueueOptions {
  readonly state?: InspectedState;
  readonly limit: number;
  readonly group?: string;
  readonly only?: "backoff" | "planned";
  readonly failure?: string;
  readonly after?: string;
}

const queuesMax = 1_000;
const pageJobsMax = 1_000;

export async function listQueues(options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const list = await withClient(options, (client) => readQueueList(client, queuesMax));
  const { unreadable, denied, more } = list;
  const [own = [], bullmq = []] = ["jobs", "bullmq"].map((kind) =>
    list.queues.filter((one) => one.kind === kind),
  );
  if (options.json)
    print(
      [JSON.stringify({ queues: own.map(jsonQueue), bullmq: bullmq.map(jsonQueue), more })],
      io,
    );
  else {
    const tables = [own, bullmq].flatMap((queues) =>
      queues.length > 0 ? queueTable(queues, true).join("\n") : [],
    );
    if (tables.length > 0 || unreadable.length === 0)
      print([tables.join("\n\n") || "there are no queues"], io);
  }
  for (const kind of denied)
    io.err(`d-engine: you have no permission to list _coordination/${kind}/`);
  for (const { name, message } of unreadable)
    io.err(`d-engine: cannot read queue ${JSON.stringify(name)}: ${message}`);
  if (more) io.err(`d-engine: only the first ${queuesMax} queues are listed`);
  return unreadable.length === 0 ? EXIT.ok : EXIT.failed;
}

export function showQueue(name: string, options: ShowQueueOptions, io: CliIo): Promise<ExitCode> {
  const { state, limit, failure } = options;
  return withQueue(name, options, async ({ client, ref, jobs: source }) => {
    const found = await readQueueStatus(client, ref);
    if (found === undefined) return queueNotFound(name, io);
    const pages = [];
    const all = failure === undefined ? QUEUE_STATES[ref.kind] : (["delayed", "failed"] as const);
    for (const one of state === undefined ? all : [state])
      pages.push(await readJobs(source, one, options));
    const listed = pages.flatMap((page) => page.jobs);
    const hinted = await misspellingHint(client, ref, [found]);
    const status = hinted(found);
    const more = pages.some((page) => page.next !== undefined);
    const next = state === undefined ? undefined : pages[0]?.next;
    if (options.json) {
      print(
        [
          JSON.stringify({
            ...jsonQueue(status),
            jobs: listed.map(jsonJob),
            more,
            next: next ?? null,
          }),
        ],
        io,
      );
    } else {
      const jobs = listed.length === 0 ? [] : ["", ...jobTable(listed)];
      print([...queueTable([status], false), "", ...queueLines(status), ...jobs], io);
    }
    const paging =
      next === undefined ? "choose a --state" : `continue with --after ${shellWord(next)}`;
    if (more)
      io.err(`d-engine: only ${limit} jobs per state are listed; raise --limit, or ${paging}`);
    return EXIT.ok;
  });
}

/** Reads up to `limit` jobs in a state, in the order of `Queue.list`. */
async function readJobs(
  source: QueueInspector,
  state: InspectedState,
  { limit, group, only, failure, after }: ShowQueueOptions,
) {
  const jobs: InspectedJob[] = [];
  let next = after;
  do {
    const size = Math.min(limit - jobs.length, pageJobsMax);
    const selection = {
      ...(group !== undefined && { group }),
      ...(only !== undefined && { only }),
      ...(failure !== undefined && { failure }),
      ...(next !== undefined && { after: next }),
    };
    const page = await source.list(state, { limit: size, explain: true, ...selection });
    jobs.push(...page.jobs);
    next = page.next;
  } while (next !== undefined && jobs.length < limit);
  return { jobs, next };
}

export function showJob(
  name: string,
  id: string,
  options: QueueOptions,
  io: CliIo,
): Promise<ExitCode> {
  return withQueue(name, options, async ({ client, ref, jobs }) => {
    const found = await jobs.inspect(id);
    if (found === undefined) return notFound(name, `job ${JSON.stringify(id)}`, io);
    const job = (await misspellingHint(client, ref, [found]))(found);
    print(options.json ? [JSON.stringify(jsonDetails(job))] : jobLines(job), io);
    return EXIT.ok;
  });
}

export function showHistory(name: string, options: QueueOptions, io: CliIo): Promise<ExitCode> {
  return withQueue(name, options, async ({ jobs, exists }) => {
    if (!exists) return queueNotFound(name, io);
    const minutes = await jobs.history();
    print(
      options.json ? [JSON.stringify({ minutes: minutes.map(jsonMinute) })] : historyTable(minutes),
      io,
    );
    return EXIT.ok;
  });
}
