/* What `retry` does to the journal of a failed job. */

import { EngineError } from "../../base/errors.ts";
import type { RetryOptions } from "../api/job-types.ts";
import { sortable } from "../core/sortable.ts";
import { markOrphans } from "./family.ts";
import type { JobRecord, StoredJob } from "./job-record.ts";
import {
  entryJson,
  entryOf,
  GUARD_KEY,
  isStep,
  type JournalEntry,
  parseEntryKey,
  reopened,
} from "./journal-entry.ts";
import type { QueueChange } from "./queue-change.ts";
import { type Children, type LoadedJournal, type LoadedStep, readJournal } from "./read-journal.ts";
import { planForgetOutput } from "./stored-output.ts";

/** A call that the handler has made. Those of 0.4.0 have an empty entry. */
interface PastCall extends ReturnType<typeof parseEntryKey> {
  readonly key: string;
  readonly entry: JournalEntry;
  readonly stored: LoadedStep | undefined;
  readonly children: Children | undefined;
}

export interface Rewind {
  /** The changes to the job's record. */
  readonly fields: Partial<JobRecord>;
  /** Adds the changes to the journal to the transaction. */
  apply(): void;
}

/**
 * Plans a retry, or returns an error if the job must not be retried in this way. The journal of a job that
 * is not active stays the same, so the caller only needs to make the commit depend on the job.
 */
export async function planRewind(
  change: QueueChange,
  job: StoredJob,
  fromStep?: RetryOptions["fromStep"],
): Promise<Rewind | EngineError> {
  const { draft } = change;
  const { keys } = change.store;
  const journal = await readJournal(change.store, job);
  const calls = callsOf(journal);
  const culprit = calls.find(
    (call) => call.name === job.record.failedStep && (hasFailed(call) || hasFailedChild(call)),
  );
  const undone = new Set(calls.filter(({ name }) => journal.undos.get(name)?.done));
  // Whatever the handler did after an undone step is forgotten with it, and cannot mislead the retry.
  const redone = withLaterCalls([...undone], calls);
  const kept = calls.filter((call) => !redone.has(call));
  const undoing = culprit && kept.find((call) => mayUndo(call, culprit));
  // Only a child that is added again has another state.
  if (job.record.state !== "failed") {
    const step = undoing ?? kept.find((call) => followsCancellation(call, calls));
    if (step !== undefined) return refuseRemoved(job.id, step);
  }
  const names = [fromStep ?? []].flat();
  const named = calls.filter(({ name }) => names.includes(name));
  const refusal =
    refuseUnknown(job, names, calls) ??
    (undoing && fromStep === undefined ? refuseUndone(job.id, culprit, undoing) : undefined) ??
    (undoing && typeof fromStep === "string" ? refuseSiblings(job.id, named, kept) : undefined);
  if (refusal !== undefined) return refusal;
  const forgotten = new Set([...withLaterCalls(named, calls), ...redone]);
  // Children that have failed keep their identity, as a failed step keeps its idempotency key.
  for (const call of named)
    if (!undoing && hasFailedChild(call) && !redone.has(call)) forgotten.delete(call);
  const forgetOutput = journal.hasOutput
    ? await planForgetOutput(
        change,
        job.id,
        Array.from(forgotten, ({ key }) => key),
      )
    : undefined;
  const isFollowed = (call: PastCall) =>
    calls.some((one) => hasEffects(one) && mayReactTo(one, call));
  const apply = () => {
    for (const call of calls) {
      const isNamed = names.length === 0 ? call === culprit : named.includes(call);
      if (forgotten.has(call)) forget(change, job, call, isNamed);
      // The handler has not acted on a failure that no call has followed.
      else if (isNamed || (hasFailed(call) && !kept.some((other) => mayReactTo(other, call)))) {
        const entry = reopened(call.entry);
        const retried = entry.kind === "children" ? { ...entry, isRetried: true as const } : entry;
        draft.put(keys.entry(job.id, call.key), entryJson(retried));
      } else if (call.entry.kind === "children" && call.name === job.record.error?.step)
        draft.put(keys.entry(job.id, call.key), entryJson({ ...call.entry, isAccepted: true }));
    }
    // A service would answer the old key with its old response, although that effect has been undone.
    for (const call of forgotten) {
      if (!isStep(call.entry) || !(call.stored || undone.has(call) || isFollowed(call))) continue;
      const generation = (call.entry.generation ?? 0) + 1;
      draft.put(keys.entry(job.id, `step/${call.name}`), JSON.stringify({ generation }));
    }
    for (const { name } of undone) {
      draft.delete(keys.entry(job.id, `undo/${name}`));
      draft.delete(keys.step(job.id, `undo/${name}`));
    }
    forgetOutput?.();
    const isGuardVoid = fromStep !== undefined || undone.size > 0;
    if (journal.guard !== undefined && isGuardVoid) draft.delete(keys.entry(job.id, GUARD_KEY));
    if (journal.cancellation !== undefined) draft.delete(keys.cancellation(job.id));
    if (job.record.brood !== undefined) draft.delete(keys.orphans + job.record.brood);
  };
  // A child that was removed by hand still has what it has declared.
  const owesUndo = [...journal.undos.values()].some(({ done }) => done === undefined);
  const hasMail = journal.messages.length > 0 || undefined;
  return { fields: { undo: owesUndo ? { state: "declared" } : undefined, hasMail }, apply };
}

function callsOf({ entries, steps, children, undos }: LoadedJournal): PastCall[] {
  // A step that has crashed may have left nothing but its declaration.
  const declared = Array.from(undos.keys(), (name) => `step/${name}`);
  return [...new Set([...entries.keys(), ...steps.keys(), ...declared])].map((key) => {
    const { kind, name } = parseEntryKey(key);
    const { after, generation } = (kind === "step" && undos.get(name)) || {};
    return {
      key,
      kind,
      name,
      entry: entries.get(key) ?? entryOf(key, { after, generation }),
      stored: steps.get(key),
      children: kind === "children" ? children.get(name) : undefined,
    };
  });
}

function withLaterCalls(named: readonly PastCall[], calls: readonly PastCall[]): Set<PastCall> {
  const outer = calls.filter(({ entry }) => !entry.within);
  const firstNames = new Set(named.map(({ entry, name }) => entry.within ?? name));
  const firsts = outer.filter(({ name }) => firstNames.has(name));
  const later = outer.filter((call) => firsts.some((first) => isLater(call, first)));
  const whole = new Set([...named, ...later].map(({ name }) => name));
  const inner = calls.filter(({ entry: { within, order = Number.POSITIVE_INFINITY } }) => {
    if (within === undefined) return false;
    return (
      whole.has(within) ||
      named.some(({ entry }) => entry.within === within && entry.order! < order)
    );
  });
  return new Set([...named, ...firsts, ...later, ...inner]);
}

/** Programs of 0.4.0 retry a parent whatever it did after a child had failed. Their steps have no `attempts`. */
function mayUndo(call: PastCall, failed: PastCall): boolean {
  return (
    (failed.kind === "children"
      ? isStep(call.entry) && call.entry.mayUndo === true
      : hasEffects(call)) && mayReactTo(call, failed)
  );
}

function followsCancellation(call: PastCall, calls: readonly PastCall[]): boolean {
  return (
    hasEffects(call) &&
    calls.some((other) => other.entry.threw === "cancellation" && mayReactTo(call, other))
  );
}

function hasEffects({ kind }: PastCall): boolean {
  return kind === "step" || kind === "failure" || kind === "children";
}

/** Like `isLater`, but a call that was made before a deploy added `first` has not seen its outcome. */
function mayReactTo(call: PastCall, first: PastCall): boolean {
  const { after, order, isInserted } = first.entry;
  const isOlder = call.entry.after === after || (call.entry.order ?? Infinity) < (order ?? 0);
  return isLater(call, first) && !(isInserted && isOlder);
}

/** Whether the handler makes `call` after it has got the outcome of `first`. */
function isLater(call: PastCall, first: PastCall): boolean {
  if (call === first || call.entry.within) return false;
  const { after, order, isInserted } = first.entry;
  const clearedOrder = isStep(first.entry) ? first.entry.clearedOrder : undefined;
  if (after !== undefined && call.entry.after !== undefined) {
    const position = isInserted && !call.entry.isInserted ? after : (order ?? clearedOrder);
    return position !== undefined && call.entry.after >= position;
  }
  // Calls of 0.4.0 have only times and revisions.
  if (first.stored === undefined || call.stored?.since === undefined) return false;
  let { at = first.stored.until ?? 0, revision } = first.stored;
  for (const child of first.children?.ended.values() ?? [])
    [at, revision] = [Math.max(at, child.at), Math.max(revision, child.revision)];
  return call.stored.since >= at && call.stored.revision > revision;
}

function hasFailedChild({ children }: PastCall): boolean {
  return [...(children?.ended.values() ?? [])].some(({ error }) => error !== undefined);
}

function hasFailed(call: PastCall): boolean {
  const { entry } = call;
  if (entry.order !== undefined) return entry.threw !== undefined && entry.kind !== "failure";
  if (entry.kind === "children") return !entry.allSettled && hasFailedChild(call);
  return isStep(entry) && entry.failures !== undefined;
}

function refuseUndone(id: string, failed: PastCall, next: PastCall): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `retry: job ${JSON.stringify(id)} ran step ${JSON.stringify(next.name)} after step ${JSON.stringify(failed.name)} ` +
      "had failed, which may have undone earlier steps; choose the step to start from with fromStep or --from-step",
  );
}

function refuseRemoved(id: string, undoing: PastCall): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `retry: job ${JSON.stringify(id)} was removed after step ${JSON.stringify(undoing.name)}, which may have undone ` +
      "earlier steps; add a new job for its work, or retry the parent from a step before its children",
  );
}

/** Only the caller knows whether the steps beside the named one were undone too. */
function refuseSiblings(id: string, named: PastCall[], calls: PastCall[]): EngineError | undefined {
  const isBeside = (call: PastCall) =>
    named.every(
      (one) => one !== call && !one.entry.within && !isLater(call, one) && !isLater(one, call),
    );
  const sibling = calls.find(
    (call) =>
      call.stored &&
      !call.entry.within &&
      ["step", "children"].includes(call.kind) &&
      isBeside(call),
  );
  if (sibling === undefined) return undefined;
  return new EngineError(
    "INVALID_REQUEST",
    `retry: step ${JSON.stringify(sibling.name)} of job ${JSON.stringify(id)} ran beside step ${JSON.stringify(named[0]!.name)}, ` +
      "and may have been undone too; pass fromStep as a list of all the steps to start from",
  );
}

function refuseUnknown(
  { id, record }: StoredJob,
  steps: string[],
  calls: PastCall[],
): EngineError | undefined {
  // If the first step has failed, nothing may be stored.
  const isEmpty = calls.every(({ entry, stored }) => (entry.after ?? stored?.since) === undefined);
  // A step that was running at a timeout has no entry either.
  const step = steps.find(
    (one) => one !== record.error?.step && calls.every(({ name }) => name !== one),
  );
  if (isEmpty || step === undefined) return undefined;
  const message = `retry: job ${JSON.stringify(id)} has no step ${JSON.stringify(step)}; inspect the job to see its steps`;
  return new EngineError("INVALID_REQUEST", message);
}

function forget(change: QueueChange, job: StoredJob, call: PastCall, isNamed: boolean): void {
  const { store, draft } = change;
  const { key, kind, entry, stored } = call;
  const generation = (isStep(entry) && entry.generation) || 0;
  if (kind === "step" && generation > 0)
    draft.put(store.keys.entry(job.id, key), JSON.stringify({ generation }));
  else draft.delete(store.keys.entry(job.id, key));
  // The sender of a later signal has no reason to send it again.
  const isKept = kind === "signal" && stored?.result !== undefined && !isNamed;
  if (stored !== undefined && !isKept) draft.delete(store.keys.step(job.id, key));
  if (call.children === undefined) return;
  draft.clear(store.keys.results(job.id, call.name));
  if (call.children.open.size === 0) return;
  // The new children need these keys, so the old ones move to a family without a parent.
  const [old, familyId] = [store.keys.children(job.record.brood!, call.name), change.order()];
  draft.require({ key: { prefix: old }, count: call.children.open.size });
  draft.clear(old);
  for (const [index, child] of call.children.open)
    draft.put(store.keys.children(familyId, call.name) + sortable(index), JSON.stringify(child));
  markOrphans(change, familyId, true);
}
