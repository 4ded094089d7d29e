import { shellWord } from "@d-engine/core/internal";
import { counted } from "@d-engine/jobs/internal";
import type { CliIo } from "../cli-io.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { withQueue } from "./find-queue.js";
import { jobTable, jsonJob, print, queueNotFound } from "./job-output.js";
import type { ShowQueueOptions } from "./show-queues.js";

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
