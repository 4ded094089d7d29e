import { invariant } from "../../../base/invariant.ts";
import type { ChildJob } from "../../api/handler-types.ts";
import { failedChild } from "../../api/job-errors.ts";
import type { JobOptions } from "../../api/job-types.ts";
import type { NewChildren } from "../../store/add-children.ts";
import type { ChildResult } from "../../store/family.ts";
import { NEVER } from "../../store/job-record.ts";
import type { ChildrenEntry } from "../../store/journal-entry.ts";
import { prepareJob, rulesOfQueues } from "../../store/prepare-job.ts";
import type { Children } from "../../store/read-journal.ts";
import { type Call, type Ended, refused, refusing } from "./call.ts";
import { fingerprintOf, hasChanged } from "./child-data.ts";
import type { HandlerRun } from "./handler-run.ts";
import { lastOf, type Moment } from "./open-waits.ts";
import { checkEnclosedWait } from "./wait-calls.ts";

/** The arguments of `child` or `children`, and what it returns. */
export interface ChildrenArguments {
  readonly queue: { readonly name: string } | string;
  readonly jobs: readonly ChildJob<unknown>[];
  readonly returns: "one" | "all" | "settled";
  readonly check: () => void;
}

type ChildrenCall = Call<ChildrenEntry>;

/** A parent that cannot add its children tries again after a quarter of the time that it has waited, within these. */
const pollMs = { min: 250, max: 30_000 };

/** Adds the children that an earlier run has not, and waits for them all. */
export async function reachChildren(
  run: HandlerRun,
  call: ChildrenCall,
  listed: ChildrenArguments,
): Promise<void> {
  const stored = run.journal.loaded.steps.get(call.key);
  if (stored === undefined && call.entry.order === undefined) refusing(listed.check);
  const isBound = stored !== undefined || call.entry.order !== undefined;
  const count = stored?.count ?? listed.jobs.length;
  const isExcused = call.entry.isAccepted || run.undoing !== undefined;
  // The result of a single child is known by its name, like that of a step.
  const isCompared = isBound && (listed.returns !== "one" || run.port.settings.checkReplay);
  const isSame =
    count === listed.jobs?.length && !(isCompared && hasChanged(listed.jobs, call.entry));
  if (!isSame && !isExcused) {
    // `retry` finds the call by this name.
    run.port.observe({ kind: "blamed", name: call.name });
    return run.fail(changedList(call, listed, count));
  }
  const given = isSame
    ? listed
    : { ...listed, jobs: Array.from({ length: count }, (_, at) => listed.jobs[at]!) };
  const outcome = () => outcomeOf(call.name, given, childrenOf(run, call));
  if (call.entry.order !== undefined) return run.replay(call, outcome());
  if (childrenOf(run, call).ended.size < count) checkEnclosedWait(run, call, NEVER);
  const allSettled = given.returns === "settled" || undefined;
  if (!isBound || call.entry.digest === undefined || call.entry.allSettled !== allSettled) {
    const isNew = !isBound || call.entry.digest === undefined;
    call.update({
      ...(isNew && fingerprintOf(given.jobs)),
      allSettled,
      since: stored?.since ?? call.entry.since,
    });
    run.journal.set(call.key, call.entry);
  }
  await retryChildren(run, call, given);
  await addMissing(run, call, given);
  const { ended } = childrenOf(run, call);
  const end = ended.size === count ? lastOf(ended.values()) : undefined;
  const onEnd = ({ at }: Moment) => {
    const result = outcome();
    run.record(
      call,
      { at: at || run.now(), threw: "error" in result ? "failure" : undefined },
      result,
    );
  };
  run.wait({ call, kind: "children", until: NEVER, end, onEnd });
}

function childrenOf({ journal }: HandlerRun, { name }: Call): Children {
  return journal.loaded.children.get(name) ?? { open: new Map(), ended: new Map() };
}

async function reload({ journal, port }: HandlerRun, { name }: Call): Promise<void> {
  const children = await port.steps.readChildren(name);
  if (children !== undefined) journal.loaded.children.set(name, children);
}

/** After a retry of the parent, runs the children again that had failed or were suspended. */
async function retryChildren(
  run: HandlerRun,
  call: ChildrenCall,
  given: ChildrenArguments,
): Promise<void> {
  const { open, ended } = childrenOf(run, call);
  const indexes: number[] = [];
  // A child that was canceled along with this job is not marked as suspended, and may not have ended yet.
  for (const [index, { isSuspended }] of open)
    if (isSuspended || call.entry.isRetried) indexes.push(index);
  for (const [index, { error, isRetried }] of ended)
    if (error !== undefined && (isRetried || call.entry.isRetried)) indexes.push(index);
  if (indexes.length === 0 && !call.entry.isRetried) return;
  const children = prepare(
    run,
    call,
    given,
    indexes.sort((a, b) => a - b),
  );
  await run.admit(call);
  while ((await run.port.steps.addChildren({ ...children, areRetried: true })) > 0) {
    await pollLater(run, call, "its children are still cleaning up after their cancellation");
    await run.admit(call);
  }
  call.update({ isRetried: undefined });
  run.journal.set(call.key, call.entry);
  await reload(run, call);
}

async function addMissing(
  run: HandlerRun,
  call: ChildrenCall,
  given: ChildrenArguments,
): Promise<void> {
  for (;;) {
    const { open, ended } = childrenOf(run, call);
    const missing = [...given.jobs.keys()].filter((index) => !open.has(index) && !ended.has(index));
    if (missing.length === 0) return;
    const children = prepare(run, call, given, missing);
    await run.admit(call);
    const left = await run.port.steps.addChildren(children);
    if (left === 0) return;
    const why = `queue ${JSON.stringify(children.queue)} is at its jobsMax, and has no room for ${left} of the children`;
    await pollLater(run, call, why);
    await reload(run, call);
  }
}

function pollLater(run: HandlerRun, call: ChildrenCall, why: string): Promise<void> {
  const { min, max } = pollMs;
  const delayMs = Math.min(max, Math.max(min, Math.ceil((run.now() - call.entry.since!) / 4)));
  return run.hold(call, { kind: "children", until: run.now() + delayMs, why });
}

function prepare(
  run: HandlerRun,
  call: ChildrenCall,
  given: ChildrenArguments,
  indexes: readonly number[],
): NewChildren {
  const { port } = run;
  const what = titleOf(call, given);
  const queue = queueOf(given);
  const rules = rulesOfQueues.get(Object(given.queue)) ?? { check: undefined, defaults: undefined };
  const now = run.now();
  const jobs = indexes.map((index) => {
    if (given.jobs[index] === undefined)
      throw refused(`${what}: jobs[${index}] has yet to run, but the list no longer has it`);
    const { data, delayMs, runAt, priority, group, attempts, backoff, timeoutMs, deadline } =
      given.jobs[index]!;
    const times = { delayMs, runAt, timeoutMs, deadline };
    const options = Object.assign(times, { priority, group, attempts, backoff }) as JobOptions;
    const where = given.returns === "one" ? what : `${what}: jobs[${index}]`;
    if (queue === port.queue && group !== undefined && group === port.attempt.group)
      throw refused(`${where}: it would wait for its parent, which is in the same group`);
    return { index, job: refusing(() => prepareJob(data, options, rules, { where, now })) };
  });
  return { step: call.name, queue, count: given.jobs.length, areRetried: false, jobs };
}

function queueOf({ queue }: ChildrenArguments): string {
  return typeof queue === "string" ? queue : queue.name;
}

function titleOf({ name }: Call, { returns }: ChildrenArguments): string {
  return `${returns === "one" ? "child" : "children"} ${JSON.stringify(name)}`;
}

function changedList(call: ChildrenCall, given: ChildrenArguments, count: number): Error {
  const how =
    count === given.jobs?.length
      ? "the data differs from that of an earlier run"
      : `there are ${given.jobs?.length} jobs, but ${count} in an earlier run`;
  const advice =
    "compute the list in a step, so that it stays the same, or retry the job to keep the children as they are";
  return refused(`${titleOf(call, given)}: ${how}; ${advice}`);
}

function outcomeOf(step: string, { returns, jobs }: ChildrenArguments, { ended }: Children): Ended {
  invariant(ended.size === jobs.length, `step ${step} has ${ended.size} of ${jobs.length} results`);
  const results = Array.from(jobs.keys(), (index) => ended.get(index)!);
  const resultOf = ({ result }: ChildResult) =>
    result === undefined ? undefined : JSON.parse(result);
  if (returns === "settled") {
    const settled = results.map((one): PromiseSettledResult<unknown> => {
      if (one.error === undefined) return { status: "fulfilled", value: resultOf(one) };
      return { status: "rejected", reason: failedChild(one.id, one.error, step) };
    });
    return { value: settled };
  }
  const failed = results.find(({ error }) => error !== undefined);
  if (failed !== undefined) return { error: failedChild(failed.id, failed.error!, step) };
  return { value: returns === "one" ? resultOf(results[0]!) : results.map(resultOf) };
}
