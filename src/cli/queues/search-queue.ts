import { shellWord } from "../../base/shell-word.ts";
import { counted } from "../../jobs/inspect/reasons.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { withQueue } from "./find-queue.ts";
import { jobTable, jsonJob, print, queueNotFound } from "./job-output.ts";
import type { ShowQueueOptions } from "./show-queues.ts";

export function searchQueue(
  name: string,
  text: string,
  options: ShowQueueOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { state, limit, after } = options;
  return withQueue(name, options, async (queue) => {
    if (!queue.exists) return queueNotFound(name, io);
    const scope = { ...(state && { state }), ...(after !== undefined && { after }) };
    const { jobs, scanned, total, next } = await queue.jobs.search(text, {
      ...scope,
      limit,
      explain: true,
    });
    const summary = `found ${counted(jobs.length, "job")}; searched ${scanned} of ${total}`;
    if (options.json)
      print([JSON.stringify({ jobs: jobs.map(jsonJob), scanned, total, next: next ?? null })], io);
    else print(jobs.length === 0 ? [summary] : [...jobTable(jobs), "", summary], io);
    if (next !== undefined)
      io.err(`d-engine: to search the rest, continue with --after ${shellWord(next)}`);
    return EXIT.ok;
  });
}
