import { dateMsOf } from "@d-engine/coordination/internal";
import type { ChildJob } from "../../api/handler-types.js";
import { failedChild } from "../../api/job-errors.js";
import type { JobOptions } from "../../api/job-types.js";
import type { ChildResult } from "../../store/family.js";
import { NEVER } from "../../store/job-record.js";
import { prepareJob, rulesOfQueues } from "../../store/prepare-job.js";
import type { AttemptPort, Children, LoadedSteps } from "./attempt-port.js";
import { type Reached, refused, refusing } from "./reached.js";

/** The arguments of `child` or `children`, and what it returns. */
export interface ChildrenCall {
  readonly queue: { readonly name: string } | string;
  readonly jobs: readonly ChildJob<unknown>[];
  readonly returns: "one" | "all" | "settled";
}

/** Adds the children that an earlier run has not, and returns their results if all have ended. */
export async function reachChildren(
  port: AttemptPort,
  step: string,
  call: ChildrenCall,
  loaded: LoadedSteps,
): Promise<Reached> {
  const count = loaded.steps.get(`children/${step}`)?.count ?? call.jobs.length;
  const known: Children = loaded.children.get(step) ?? { open: new Map(), ended: new Map() };
  if (known.ended.size === count) return outcomeOf(step, call, known);
  const missing: number[] = [];
  for (let index = 0; index < count; index++)
    if (!known.open.has(index) && !known.ended.has(index)) missing.push(index);
  if (missing.length > 0) await add(port, step, call, count, missing);
  const wait = { kind: "children", name: step, until: NEVER } as const;
  const recheck = async (): Promise<Reached> => {
    const children = await port.steps.recheckChildren(step);
    return children === undefined ? { wait, recheck } : outcomeOf(step, call, children);
  };
  return { wait, recheck };
}

async function add(
  port: AttemptPort,
  step: string,
  { queue: target, jobs: given, returns }: ChildrenCall,
  count: number,
  missing: readonly number[],
): Promise<void> {
  const what = `${returns === "one" ? "child" : "children"} ${JSON.stringify(step)}`;
  if (given.length !== count) {
    const advice = "compute the list in a step, so that it stays the same";
    throw refused(
      `${what}: there are ${given.length} jobs, but ${count} in an earlier run; ${advice}`,
    );
  }
  const queue = typeof target === "string" ? target : target.name;
  const rules = rulesOfQueues.get(Object(target)) ?? { check: undefined, defaults: undefined };
  const now = Math.floor(dateMsOf(port.clock));
  const jobs = missing.map((index) => {
    const { data, delayMs, runAt, priority, group, attempts, backoff, timeoutMs } = given[index]!;
    const options = { delayMs, runAt, priority, group, attempts, backoff, timeoutMs } as JobOptions;
    const where = returns === "one" ? what : `${what}: jobs[${index}]`;
    if (queue === port.queue && group !== undefined && group === port.attempt.group)
      throw refused(`${where}: it would wait for its parent, which is in the same group`);
    return { index, job: refusing(() => prepareJob(data, options, rules, { where, now })) };
  });
  await port.steps.addChildren({ step, queue, count, jobs });
}

function outcomeOf(step: string, { returns }: ChildrenCall, { ended }: Children): Reached {
  const results = Array.from({ length: ended.size }, (_, index) => ended.get(index)!);
  const at = results.reduce((last, one) => Math.max(last, one.at), 0);
  const resultOf = ({ result }: ChildResult) =>
    result === undefined ? undefined : JSON.parse(result);
  if (returns === "settled") {
    const settled = results.map((one): PromiseSettledResult<unknown> => {
      if (one.error === undefined) return { status: "fulfilled", value: resultOf(one) };
      return { status: "rejected", reason: failedChild(one.id, one.error, step) };
    });
    return { at, name: step, value: settled };
  }
  const failed = results.find(({ error }) => error !== undefined);
  if (failed !== undefined)
    return { at, name: step, error: failedChild(failed.id, failed.error!, step) };
  return {
    at,
    name: step,
    value: returns === "one" ? resultOf(results[0]!) : results.map(resultOf),
  };
}
