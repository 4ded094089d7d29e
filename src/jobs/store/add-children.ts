import { sortable } from "../core/sortable.ts";
import { deadlineAfterRetry } from "./deadlines.ts";
import type { ChildResult, OpenChild } from "./family.ts";
import type { JobChanges } from "./job-changes.ts";
import { changed, EXTENDED, type JobRecord, type StoredJob } from "./job-record.ts";
import { RESULT_BYTES_MAX, type StoredStep } from "./journal-entry.ts";
import type { PreparedJob } from "./prepare-job.ts";
import type { QueueChange } from "./queue-change.ts";
import { type Family, retainJournal } from "./retained-journals.ts";
import { planRewind } from "./rewind.ts";
import { isUndoing, resumedUndoing } from "./undoing.ts";

/** Some of the `count` children of a step. */
export interface NewChildren {
  readonly step: string;
  readonly queue: string;
  readonly count: number;
  /** Whether these children were added before, and have failed or were suspended. */
  readonly areRetried: boolean;
  readonly jobs: readonly { readonly index: number; readonly job: PreparedJob }[];
}

/** The results of the children of one step. */
const childResultsBytesMax = 32 * 1_048_576;

/**
 * Adds all the children, or runs them again. If their queue has no room for all, it adds none, and
 * returns how many would fit. If one is still cleaning up after its cancellation, it returns 0, and must be
 * called again. It is safe to repeat.
 */
export async function addChildren(
  changes: JobChanges,
  ofParent: QueueChange,
  job: StoredJob,
  { step, queue, count, areRetried, jobs }: NewChildren,
): Promise<number | undefined> {
  const { store, draft } = ofParent;
  const { id, record } = job;
  const ofChildren = changes.of(store.sibling(queue));
  const familyId = record.brood ?? ofParent.order();
  if (record.brood === undefined) await ofParent.extend(job, { brood: familyId });
  const resultBytesMax = Math.min(RESULT_BYTES_MAX, Math.floor(childResultsBytesMax / count));
  const linked = jobs.map(({ index, job: one }) => {
    const parent = { queue: store.name, id, brood: familyId, step, index, resultBytesMax };
    return { ...one, record: changed(one.record, { version: EXTENDED, parent }) };
  });
  const key = store.keys.step(id, `children/${step}`);
  const [stored] = await Promise.all([ofParent.value<StoredStep>(key), ofChildren.basis()]);
  if (stored === undefined) draft.put(key, JSON.stringify({ since: store.now(), count, queue }));
  if (areRetried) {
    const areEnding = await Promise.all(
      linked.map((child) => isEnding({ ofParent, ofChildren }, child.record)),
    );
    if (areEnding.includes(true)) return 0;
    await Promise.all(linked.map((child) => retryChild({ ofParent, ofChildren }, child)));
    return undefined;
  }
  // An earlier try may have committed without a response.
  const first = await readChild(ofParent, linked[0]!.record);
  if ((first.open ?? first.ended) !== undefined) return undefined;
  // If the queue is full of waiting parents, only their children can drain it.
  const mayOverflow =
    (queue === store.name || queue === record.parent?.queue) &&
    (await store.read({ prefix: store.keys.children(familyId, step) }, { countOnly: true })).count <
      1;
  const room = await takeRoom(ofChildren, jobs.length, Number(mayOverflow));
  if (room < jobs.length) return room;
  for (const { record: own, json } of linked) {
    const child: OpenChild = { queue, id: ofChildren.insert(undefined, own, json) };
    draft.put(keysOf(ofParent, own).openKey, JSON.stringify(child));
  }
  return undefined;
}

/** Returns how many jobs fit. If `wanted` do, the commit checks that. `granted` fit in any case. */
async function takeRoom(change: QueueChange, wanted: number, granted: number): Promise<number> {
  const { jobsMax } = change.known.config;
  const open = { prefix: change.store.keys.open };
  const room = jobsMax - (await change.store.read(open, { countOnly: true })).count;
  if (room >= wanted) change.draft.require({ key: open, count: { less: jobsMax - wanted + 1 } });
  return Math.max(room, granted);
}

function keysOf({ store: { keys } }: QueueChange, child: JobRecord) {
  const { id, brood: familyId, step, index } = child.parent!;
  const place = sortable(index);
  return {
    openKey: keys.children(familyId, step) + place,
    endedKey: keys.results(id, step) + place,
  };
}

async function readChild(ofParent: QueueChange, child: JobRecord) {
  const { openKey, endedKey } = keysOf(ofParent, child);
  const [open, ended] = await Promise.all([
    ofParent.value<OpenChild>(openKey),
    ofParent.value<ChildResult>(endedKey),
  ]);
  return { open, ended, openKey, endedKey };
}

/** Whether a child has yet to answer its cancellation. Only its end shows what it has undone. */
async function isEnding({ ofParent, ofChildren }: Family, child: JobRecord): Promise<boolean> {
  const { open } = await readChild(ofParent, child);
  const job = open && (await ofChildren.load(open.id));
  // Unless the child is suspended, it has ended since `open` was read, and the next try sees how.
  if (job === undefined || job.record.finishedAt !== undefined)
    return open !== undefined && !open.isSuspended;
  if (isUndoing(job.record) || job.claim?.entry.afterCancel === "undo") return true;
  return (await ofChildren.value(ofChildren.store.keys.cancellation(job.id))) !== undefined;
}

/** Lets a child continue with its id and its journal (rule: identity-lasts). */
async function retryChild({ ofParent, ofChildren }: Family, child: PreparedJob): Promise<void> {
  const { draft } = ofParent;
  const parent = child.record.parent!;
  const { open, ended, openKey, endedKey } = await readChild(ofParent, child.record);
  if (!open?.isSuspended && ended?.error === undefined) return;
  const { id } = (open ?? ended)!;
  const job = await ofChildren.load(id);
  const completed = job?.record.state === "completed" ? job.record : undefined;
  // Running it again would repeat its effects.
  if (completed?.isResultDropped) return;
  const success = completed ?? ended?.retried;
  if (success !== undefined) {
    const at = ofParent.store.now();
    const result: ChildResult = { id, brood: parent.brood, at, result: success.result };
    draft.delete(openKey);
    return draft.put(endedKey, JSON.stringify(result));
  }
  const retainedKey = ofParent.store.keys.endedChild(parent.brood, id);
  const retained = await ofParent.value<OpenChild>(retainedKey);
  if (job?.record.undo?.state === "failed") {
    ofChildren.reschedule(job, changed(job.record, { ...resumedUndoing(job.record), parent }));
  } else if (job === undefined || job.record.state === "failed") {
    const { brood: familyId, failedStep } = open ?? retained ?? {};
    const deadline = deadlineAfterRetry(ofChildren, child.record);
    const record = job?.record ?? changed(child.record, { brood: familyId, failedStep, deadline });
    if (job === undefined) draft.require({ key: ofChildren.store.keys.job(id), exists: false });
    const rewind = await planRewind(ofChildren, { id, record });
    // The child has undone its work, so its failure stands until it is retried from a step.
    if (rewind instanceof Error) {
      const error = { name: ended?.error?.name ?? "Canceled", message: rewind.message };
      const result: ChildResult = { id, brood: parent.brood, at: ofParent.store.now(), error };
      draft.delete(openKey);
      draft.put(endedKey, JSON.stringify(result));
      return await retainJournal(
        { ofParent, ofChildren },
        { id, record: changed(record, { parent }) },
      );
    }
    rewind.apply();
    if (job === undefined) ofChildren.insert(id, changed(record, rewind.fields), child.json);
    else ofChildren.revive(job, { ...rewind.fields, parent });
  } else if (job.claim?.entry.afterCancel === "suspend") {
    ofChildren.markActive({ ...job, claim: job.claim }, { afterCancel: "restart" });
  } else await ofChildren.extend(job, { parent });
  if (retained !== undefined) {
    draft.delete(retainedKey);
    ofChildren.draft.delete(ofChildren.store.keys.retained(id));
  }
  draft.delete(endedKey);
  draft.put(openKey, JSON.stringify({ queue: ofChildren.store.name, id } satisfies OpenChild));
}
