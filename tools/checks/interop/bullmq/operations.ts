import { type FlowJob, type Job, type JobNode, UnrecoverableError } from "bullmq";
import type { Application, QueueName } from "./application.ts";

/** The lock token of every claim. */
export const TOKEN = "token";

/** A call of BullMQ's public API, as data that can be printed and run again. */
export type Operation = { readonly queue: QueueName } & (
  | { readonly kind: "queue"; readonly method: string; readonly args: readonly unknown[] }
  | {
      readonly kind: "job";
      readonly id: string;
      readonly method: string;
      readonly args: readonly unknown[];
    }
  | {
      readonly kind: "fail";
      readonly id: string;
      readonly isFinal: boolean;
      readonly fetch: boolean;
    }
  | { readonly kind: "next" }
  | { readonly kind: "flow"; readonly flow: FlowJob }
  | { readonly kind: "tree"; readonly id: string }
);

/** An operation and the value of `Date.now()` while it runs, relative to the start of the run. */
export type Step = Operation & { readonly atMs: number };

/** Runs the operation and returns its result or its error. */
export async function perform(application: Application, operation: Operation): Promise<unknown> {
  try {
    return { result: await call(application, operation) };
  } catch (error) {
    const { message, code } = error as Error & { code?: unknown };
    return { error: { message, code } };
  }
}

async function call({ queues, flows }: Application, operation: Operation): Promise<unknown> {
  const manual = queues[operation.queue];
  // BullMQ changes some of the options that it is given.
  const copy = structuredClone(operation);
  if (copy.kind === "queue" && copy.method === "addBulk")
    return await bulkOutcome(invoke(manual.queue, copy.method, copy.args) as Promise<Job[]>);
  if (copy.kind === "queue") return await invoke(manual.queue, copy.method, copy.args);
  if (copy.kind === "next") return await manual.worker.getNextJob(TOKEN, { block: false });
  if (copy.kind === "flow") return idsOf(await flows.add(copy.flow));
  if (copy.kind === "tree")
    return idsOf(await flows.getFlow({ id: copy.id, queueName: copy.queue }));
  const job = await manual.job(copy.id);
  if (job === undefined) return "no such job";
  if (copy.kind === "fail") return nextJobOf(await fail(job, copy));
  const result = await invoke(job, copy.method, copy.args);
  if (copy.method === "moveToCompleted") return nextJobOf(result);
  // The time left of a rate limit is measured by the clock of Redis, so only its sign is compared.
  return copy.method === "moveToWait" ? Math.sign(result as number) : result;
}

/**
 * Reduces a refusal to its code. Known difference: Redis returns that code as the ID of the refused
 * job, while our backend rejects the call. Both add the other jobs.
 */
async function bulkOutcome(adding: Promise<Job[]>): Promise<unknown> {
  try {
    const jobs = await adding;
    return jobs.find(({ id }) => Number(id) < 0)?.id ?? jobs;
  } catch (error) {
    if (Object(error).code < 0) return Object(error).code;
    throw error;
  }
}

/** Reduces the result of `fetchNext` to the job's ID and whether a rate limit held it back. */
function nextJobOf(result: unknown) {
  const [, id, limitedMs] = (result ?? []) as [unknown?, string?, number?];
  return { id: id || undefined, isLimited: Boolean(limitedMs) };
}

function invoke(target: object, method: string, args: readonly unknown[]): Promise<unknown> {
  return Reflect.apply(Reflect.get(target, method), target, args);
}

function fail(job: Job, { isFinal, fetch }: { isFinal: boolean; fetch: boolean }) {
  const error = isFinal ? new UnrecoverableError("gave up") : new Error("went wrong");
  return job.moveToFailed(Object.assign(error, { stack: "the stack" }), TOKEN, fetch);
}

/** Sorts the children, because Redis returns them in no particular order. */
function idsOf(node: JobNode | undefined): string {
  return `${node?.job?.id}(${node?.children?.map(idsOf).sort() ?? ""})`;
}

/** Formats a step like the code that it runs. */
export function describeStep(step: Step): string {
  const list = (args: readonly unknown[]) => JSON.stringify(args).slice(1, -1);
  const at = `${String(step.atMs).padStart(6)} ms  `;
  if (step.kind === "queue") return `${at}${step.queue}.${step.method}(${list(step.args)})`;
  if (step.kind === "next") return `${at}${step.queue}.worker.getNextJob()`;
  if (step.kind === "flow") return `${at}flows.add(${list([step.flow])})`;
  const job = `${step.queue}.job(${list([step.id])})`;
  if (step.kind === "tree") return `${at}flows.getFlow(${job})`;
  if (step.kind === "job") return `${at}${job}.${step.method}(${list(step.args)})`;
  const error = step.isFinal ? "UnrecoverableError" : "Error";
  return `${at}${job}.moveToFailed(${error}, "${TOKEN}", ${step.fetch})`;
}
