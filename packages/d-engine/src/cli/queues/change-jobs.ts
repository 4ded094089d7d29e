import { isEngineError } from "@d-engine/core";
import { type JobState, type Queue, queue } from "@d-engine/jobs";
import { readQueue } from "@d-engine/jobs/internal";
import type { CliIo } from "../cli-io.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { type RemoteOptions, withClient } from "../remote-options.js";
import { notFound, queueNotFound } from "./job-output.js";

/** A command's change to one job, or to all in a state. */
interface Repair {
  /** The word for it in the output. */
  readonly done: string;
  /** Names the jobs that it applies to. */
  readonly kind: string;
  readonly all: (jobs: Queue) => Promise<number>;
}

interface JobRepair extends Repair {
  readonly one: (jobs: Queue, id: string) => Promise<boolean>;
}

export const RETRY: JobRepair = {
  done: "retried",
  kind: "failed job",
  one: (jobs, id) => jobs.retry(id),
  all: (jobs) => jobs.retryAll(),
};

export const RUN_NOW: JobRepair = {
  done: "started",
  kind: "scheduled, backing-off or sleeping job",
  one: (jobs, id) => jobs.runNow(id),
  all: (jobs) => jobs.runAllNow(),
};

export const DELETE: Repair = { done: "removed", kind: "job", all: (jobs) => jobs.delete() };

/** Without a state, it applies only to one job. */
export function removal(state: JobState | undefined): JobRepair {
  return {
    done: "removed",
    kind: state === undefined ? "job" : `${state} job`,
    one: (jobs, id) => jobs.remove(id),
    all: (jobs) => jobs.removeAll(state!),
  };
}

export async function repairJob(
  { done, kind, one }: JobRepair,
  { name, id }: { readonly name: string; readonly id: string },
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const isChanged = await withClient(options, (client) => one(queue(client, name), id));
  printCount(done, Number(isChanged), options, io);
  return isChanged ? EXIT.ok : notFound(name, `${kind} ${JSON.stringify(id)}`, io);
}

export function repairAll(
  repair: Repair,
  name: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  return withClient(options, async (client) => {
    let count: number;
    try {
      count = await repair.all(queue(client, name));
    } catch (error) {
      if (isEngineError(error, "KEY_NOT_FOUND")) return queueNotFound(name, io);
      throw error;
    }
    printCount(repair.done, count, options, io);
    if (options.json) return EXIT.ok;
    if (repair === DELETE) io.out(`deleted queue ${JSON.stringify(name)}\n`);
    else if (count === 0) io.out(`queue ${JSON.stringify(name)} has no ${repair.kind}s\n`);
    return EXIT.ok;
  });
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

function printCount(verb: string, count: number, { json }: RemoteOptions, io: CliIo): void {
  if (json) io.out(`${JSON.stringify({ [verb]: count })}\n`);
  else if (count > 0) io.out(`${verb} ${count} ${count === 1 ? "job" : "jobs"}\n`);
}
