import { EngineError, isEngineError } from "@d-engine/core";
import { type Queue, queue } from "@d-engine/jobs";
import { readQueue } from "@d-engine/jobs/internal";
import type { CliIo } from "../cli-io.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { type RemoteOptions, withClient } from "../remote-options.js";
import { jobsIn, notFound, queueNotFound } from "./job-output.js";

export async function retryJob(
  name: string,
  id: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const isRetried = await withClient(options, (client) => queue(client, name).retry(id));
  printCount("retried", Number(isRetried), options, io);
  return isRetried ? EXIT.ok : notFound(name, `failed job ${JSON.stringify(id)}`, io);
}

export async function retryAll(name: string, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const retried = await withClient(options, (client) => retryFailed(queue(client, name)));
  printCount("retried", retried, options, io);
  if (retried === 0 && !options.json) io.out(`queue ${JSON.stringify(name)} has no failed jobs\n`);
  return EXIT.ok;
}

export function setPaused(
  name: string,
  paused: boolean,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  return withClient(options, async (client) => {
    const jobs = queue(client, name);
    // Pausing a misspelled name would create that queue, and leave the intended one running.
    if ((await readQueue(client, name)) === undefined) return queueNotFound(name, io);
    await (paused ? jobs.pause() : jobs.resume());
    const text = `${paused ? "paused" : "resumed"} queue ${JSON.stringify(name)}`;
    io.out(`${options.json ? JSON.stringify({ paused }) : text}\n`);
    return EXIT.ok;
  });
}

export async function removeJob(
  name: string,
  id: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const isRemoved = await withClient(options, (client) => queue(client, name).remove(id));
  printCount("removed", Number(isRemoved), options, io);
  return isRemoved ? EXIT.ok : notFound(name, `job ${JSON.stringify(id)}`, io);
}

/** Retries the jobs that have failed so far, one by one, so that they keep their order. */
async function retryFailed(jobs: Queue): Promise<number> {
  const ids: string[] = [];
  for await (const { id } of jobsIn(jobs, "failed")) ids.push(id);
  let retried = 0;
  try {
    for (const id of ids.reverse()) if (await jobs.retry(id)) retried += 1;
    return retried;
  } catch (cause) {
    if (retried === 0 || !isEngineError(cause)) throw cause;
    // The exit code of a refusal would claim that nothing has changed.
    const message = `stopped after retrying ${retried} of ${ids.length} jobs: ${cause.message}`;
    throw new EngineError("OUTCOME_UNKNOWN", message, { cause });
  }
}

function printCount(verb: string, count: number, { json }: RemoteOptions, io: CliIo): void {
  if (json) io.out(`${JSON.stringify({ [verb]: count })}\n`);
  else if (count > 0) io.out(`${verb} ${count} ${count === 1 ? "job" : "jobs"}\n`);
}
