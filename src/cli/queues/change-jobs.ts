import { EngineError } from "../../base/errors.ts";
import { signalValue } from "../../console/api/queue-calls.ts";
import type { RunAllNowOptions } from "../../jobs/api/failure-types.ts";
import { queue } from "../../jobs/api/queue.ts";
import { cancelAllIn, type InspectedState } from "../../jobs/inspect/queue-inspector.ts";
import { canAsk } from "../ask-secret.ts";
import type { CliIo } from "../cli-io.ts";
import { confirm } from "../confirm.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { visibleLine } from "../printable.ts";
import { type RemoteOptions, withClient } from "../remote-options.ts";
import { type OpenedQueue, type QueueOptions, withQueue } from "./find-queue.ts";
import { notFound, queueNotFound } from "./job-output.ts";

export interface RepairOptions extends QueueOptions, RunAllNowOptions {
  readonly yes?: boolean;
  readonly fromStep?: string | readonly string[];
}

/** A command's change to all jobs in a state. */
interface Repair {
  /** The word for it in the output. */
  readonly done: string;
  /** Names the jobs that it applies to. */
  readonly kind: string;
  /** Set if it loses jobs, so that a user at a terminal is asked first. */
  readonly verb?: string;
  readonly all: (queue: OpenedQueue) => Promise<number>;
}

interface JobRepair extends Repair {
  readonly one: "retry" | "runNow" | "cancel" | "remove";
}

export const RETRY: JobRepair = {
  done: "retried",
  kind: "failed job",
  one: "retry",
  all: ({ jobs }) => jobs.retryAll(),
};

export const RUN_NOW: JobRepair = {
  done: "started",
  kind: "scheduled, backing-off or sleeping job",
  one: "runNow",
  all: ({ jobs }) => jobs.runAllNow(),
};

/** Limits `RETRY` or `RUN_NOW` to the jobs that `--only` or `--failure` select. */
export function narrowed(repair: JobRepair, { only, failure }: RunAllNowOptions): Repair {
  if ((only ?? failure) === undefined) return repair;
  const group = failure === undefined ? {} : { failure };
  const such = failure === undefined ? "" : "such ";
  return repair === RETRY
    ? { ...repair, kind: `${such}failed job`, all: ({ jobs }) => jobs.retryAll(group) }
    : {
        ...repair,
        kind: `${such}backing-off job`,
        all: ({ jobs }) => jobs.runAllNow({ only: "backoff", ...group }),
      };
}

export const DELETE: Repair = {
  done: "removed",
  kind: "job",
  verb: "Remove",
  all: ({ client, ref }) => {
    if (ref.kind === "jobs") return queue(client, ref.name).delete();
    const advice = "remove its jobs with queue remove --state, or call obliterate in BullMQ";
    throw new EngineError("INVALID_REQUEST", `cannot delete a queue of BullMQ; ${advice}`);
  },
};

/** Without a state, it applies only to one job. */
export function removal(one: "cancel" | "remove", state: InspectedState | undefined): JobRepair {
  const scope = state ?? (one === "cancel" ? "unfinished" : undefined);
  return {
    ...(one === "cancel"
      ? { done: "canceled", verb: "Cancel" }
      : { done: "removed", verb: "Remove" }),
    kind: scope === undefined ? "job" : `${scope} job`,
    one,
    all: ({ jobs }) => (one === "cancel" ? cancelAllIn(jobs, state!) : jobs.removeAll(state!)),
  };
}

export async function repairJob(
  { done, kind, one }: JobRepair,
  { name, id }: { readonly name: string; readonly id: string },
  options: RepairOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { fromStep } = options;
  const isChanged = await withQueue(name, options, ({ jobs, client, ref }) => {
    if (fromStep === undefined) return jobs[one](id);
    if (ref.kind === "jobs") return queue(client, name).retry(id, { fromStep });
    throw new EngineError("INVALID_REQUEST", "jobs of BullMQ have no steps; leave out --from-step");
  });
  printCount(done, Number(isChanged), options, io);
  return isChanged ? EXIT.ok : notFound(name, `${kind} ${JSON.stringify(id)}`, io);
}

export async function repairAll(
  repair: Repair,
  name: string,
  options: RepairOptions,
  io: CliIo,
): Promise<ExitCode> {
  const what = repair === DELETE ? "jobs and schedules" : `${repair.kind}s`;
  const question = visibleLine(`${repair.verb} all ${what} of queue "${name}"?`);
  if (repair.verb !== undefined && !options.yes && canAsk() && !(await confirm(question))) {
    io.err("d-engine: nothing was changed");
    return EXIT.failed;
  }
  return await withQueue(name, options, async (opened) => {
    if (!opened.exists) return queueNotFound(name, io);
    const count = await repair.all(opened);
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
  options: QueueOptions,
  io: CliIo,
): Promise<ExitCode> {
  return withQueue(name, options, async ({ jobs, exists }) => {
    // Pausing a misspelled name would create that queue, and leave the intended one running.
    if (!exists) return queueNotFound(name, io);
    await (paused ? jobs.pause() : jobs.resume());
    const text = `${paused ? "paused" : "resumed"} queue ${JSON.stringify(name)}`;
    io.out(`${options.json ? JSON.stringify({ paused }) : text}\n`);
    return EXIT.ok;
  });
}

export async function sendSignal(
  { name, id, signal, value }: Readonly<Record<"name" | "id" | "signal" | "value", string>>,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const parsed = signalValue(value);
  const sent = await withClient(options, (client) => queue(client, name).send(id, signal, parsed));
  if (options.json) io.out(`${JSON.stringify({ sent })}\n`);
  else if (sent) io.out(`sent signal ${JSON.stringify(signal)}\n`);
  const what = `job ${JSON.stringify(id)} that can still get the signal ${JSON.stringify(signal)}`;
  return sent ? EXIT.ok : notFound(name, what, io);
}

function printCount(verb: string, count: number, { json }: RemoteOptions, io: CliIo): void {
  if (json) io.out(`${JSON.stringify({ [verb]: count })}\n`);
  else if (count > 0) io.out(`${verb} ${count} ${count === 1 ? "job" : "jobs"}\n`);
}
