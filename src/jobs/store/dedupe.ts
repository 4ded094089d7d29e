/*
 * A `dedupe` key has at most two unfinished jobs. The first may have started. The second is added only
 * then, and is delayed until the first has ended. New data goes to the last one that can still take it.
 */

import type { AddResult } from "../api/job-types.ts";
import { freshAttempts } from "./attempts.ts";
import { forgetDeadline, watchDeadline } from "./deadlines.ts";
import { markOrphans } from "./family.ts";
import { changed, type JobRecord, NEVER, type StoredJob } from "./job-record.ts";
import type { PreparedJob } from "./prepare-job.ts";
import type { Departure, QueueChange } from "./queue-change.ts";

/** Reads the jobs of a key, in order. */
async function jobsOf(change: QueueChange, key: string): Promise<StoredJob[]> {
  const ids = (await change.value<string[]>(change.store.keys.dedupe(key))) ?? [];
  const jobs = await Promise.all(ids.map((id) => change.load(id)));
  // The others have ended in this transaction, or in one that it will conflict with.
  return jobs.filter(
    (job): job is StoredJob =>
      job?.record.dedupe?.key === key && job.record.finishedAt === undefined,
  );
}

function store(change: QueueChange, key: string, ids: readonly string[]): void {
  const name = change.store.keys.dedupe(key);
  if (ids.length === 0) change.draft.delete(name);
  else change.draft.put(name, JSON.stringify(ids));
}

/** Returns the job that new data replaces, if there is one. */
async function replaceable(change: QueueChange, jobs: StoredJob[]): Promise<StoredJob | undefined> {
  const last = jobs.at(-1);
  if (last === undefined || last.claim !== undefined) return undefined;
  if (last.record.startedAt === undefined) return last;
  // Stored steps belong to the old data. No step is stored while the job is not active.
  const { keys } = change.store;
  const steps = await change.store.read(keys.journal(last.id), { countOnly: true });
  return steps.count === 0 || jobs.length > 1 ? last : undefined;
}

/** Returns how many jobs `addDeduped` will add for these, and reads what it needs for them. */
export async function countNewDeduped(
  change: QueueChange,
  jobs: readonly PreparedJob[],
): Promise<number> {
  const keys = [...new Set(jobs.flatMap(({ record }) => record.dedupe?.key ?? []))];
  const found = keys.map(async (key) => replaceable(change, await jobsOf(change, key)));
  return (await Promise.all(found)).filter((job) => job === undefined).length;
}

export async function addDeduped(change: QueueChange, job: PreparedJob): Promise<AddResult> {
  const { record, json } = job;
  const { key } = record.dedupe!;
  const jobs = await jobsOf(change, key);
  const old = await replaceable(change, jobs);
  if (old !== undefined) {
    // A retried job that waits behind another may have the steps of its old data.
    if (old.record.startedAt !== undefined) change.deleteSteps(old.id, old.record);
    if (old.record.brood !== undefined) markOrphans(change, old.record.brood, true);
    await replace(change, old, job);
    return { id: old.id, added: false };
  }
  const [ahead] = jobs;
  const dedupe = { ...record.dedupe!, order: change.order() };
  const id = change.insert(
    undefined,
    changed(record, { dedupe, ...(ahead && heldBy(ahead)) }),
    json,
  );
  store(change, key, ahead === undefined ? [id] : [ahead.id, id]);
  return { id, added: true };
}

async function replace(change: QueueChange, old: StoredJob, job: PreparedJob): Promise<void> {
  const { bytes, trace, deadline } = job.record;
  const { dedupe, runAt, waits, startedAt } = old.record;
  const renewed = { ...dedupe!, order: change.order() };
  // The new data gets all its attempts.
  let fields: Partial<JobRecord> = {
    bytes,
    trace,
    deadline,
    dedupe: renewed,
    ...freshAttempts(old.record),
    brood: undefined,
  };
  const wanted = job.record.dedupe!;
  if (wanted.latestAt !== undefined && runAt !== undefined && startedAt === undefined) {
    const latestAt = dedupe!.latestAt ?? wanted.latestAt;
    const dueAt = Math.min(wanted.dueAt ?? 0, latestAt);
    fields = { ...fields, dedupe: { ...renewed, dueAt, latestAt }, runAt: waits ? runAt : dueAt };
  }
  change.draft.put(change.store.keys.data(old.id), job.json);
  forgetDeadline(change, old.id, old.record);
  watchDeadline(change, old.id, await change.extend(old, fields));
}

/** Frees the key of a job that has ended, and lets the job behind it run. */
export async function releaseDeduped(change: QueueChange, { record }: Departure): Promise<void> {
  const { key } = record.dedupe!;
  const jobs = await jobsOf(change, key);
  store(
    change,
    key,
    jobs.map(({ id }) => id),
  );
  const [first] = jobs;
  if (first?.record.waits?.[0]?.kind !== "job") return;
  const { dueAt } = first.record.dedupe!;
  const runAt = dueAt !== undefined && dueAt > change.store.now() ? dueAt : undefined;
  change.reschedule(first, changed(first.record, { waits: undefined, runAt }));
}

/** Revives a failed job as the last of its key. Returns false if an unfinished job has newer data. */
export async function reviveDeduped(
  change: QueueChange,
  job: StoredJob,
  fields: Partial<JobRecord>,
): Promise<boolean> {
  const { key, order } = job.record.dedupe!;
  const [ahead, behind] = await jobsOf(change, key);
  const last = behind ?? ahead;
  if (last !== undefined && last.record.dedupe!.order! > order!) return false;
  if (behind !== undefined) await change.remove(behind);
  change.revive(job, { ...fields, ...(ahead && heldBy(ahead)) });
  store(change, key, ahead === undefined ? [job.id] : [ahead.id, job.id]);
  return true;
}

function heldBy({ id }: StoredJob): Partial<JobRecord> {
  return { runAt: NEVER, waits: [{ kind: "job", name: id }] };
}
