/*
 * Parents and children. A parent's `familyId` names the keys of its children. Stored values have it under
 * the name `brood`, which releases depend on.
 *
 * Each unfinished child has a key under `child/` in its parent's queue. The
 * transaction that ends the child replaces that key with its result, and the last one wakes the parent.
 *
 * A parent may have more children than one transaction can cancel. Its end therefore only writes
 * `orphans/FAMILY`, and `cancelOrphans` does the rest, in the caller or in any worker of the queue.
 *
 * A parent that has failed may be retried, so its children are only suspended: they are canceled, gracefully
 * if they have begun, but their journals and their keys under `child/` stay until the parent is gone.
 */

import { textOf } from "../../base/text.ts";
import type { JobError } from "../api/job-types.ts";
import { sortable } from "../core/sortable.ts";
import type { StoredJob } from "./job-record.ts";
import type { Departure, QueueChange } from "./queue-change.ts";
import { type Family, isRetained, retainJournal } from "./retained-journals.ts";

/** The value of a key under `child/`. */
export interface OpenChild {
  readonly queue: string;
  readonly id: string;
  readonly isSuspended?: true;
  /** Set if the key only retains the child's journal. */
  readonly hasEnded?: true;
  /** From the record of a child that is suspended or has ended. */
  readonly brood?: string | undefined;
  readonly failedStep?: string | undefined;
}

/** The value of `orphans/FAMILY`: `true` to cancel the children, or the key from which to suspend them. */
export type Orphans = true | { readonly suspendFrom: string };

/** How a child has ended. */
export interface ChildResult {
  readonly id: string;
  readonly brood: string;
  readonly at: number;
  /** As JSON. */
  readonly result?: string | undefined;
  readonly error?: JobError | undefined;
  /** Set if the child was retried on its own and has completed. A retry of the parent takes this result. */
  readonly retried?: { readonly result: string | undefined };
}

const joinedMs = { perWait: 100, max: 30_000 };

export function markOrphans(
  { store, draft }: QueueChange,
  familyId: string,
  orphans: Orphans,
): void {
  draft.put(store.keys.orphans + familyId, JSON.stringify(orphans));
  draft.put(store.keys.orphaned, "");
}

/** Marks the unfinished children of a job that has ended. Returns whether there are any. */
export async function orphanChildren(change: QueueChange, parent: Departure): Promise<boolean> {
  const { store, draft } = change;
  const familyId = parent.record.brood!;
  // Only the parent adds children, and the commit checks that its attempt is over.
  const children = { prefix: store.keys.children(familyId) };
  const { count } = await store.read(children, { countOnly: true });
  if (count === 0) {
    draft.require({ key: children, count: 0 });
    return false;
  }
  const { state, parent: grandparent } = parent.record;
  const mayBeRetried = state === "failed" || (state !== "completed" && grandparent !== undefined);
  markOrphans(change, familyId, mayBeRetried ? { suspendFrom: "" } : true);
  return true;
}

/** Deletes the journal of a removed child, and cancels its children, unless its parent retains them. */
export async function discardUnlessRetained(change: QueueChange, child: Departure): Promise<void> {
  const { id, record } = child;
  if (await isRetained(change, id)) return;
  change.deleteSteps(id, record);
  if (
    record.brood !== undefined &&
    change.draft.writes.has(change.store.keys.orphans + record.brood)
  )
    markOrphans(change, record.brood, true);
}

/** Reports the end of children of one step to their parent. */
export async function reportToParent(
  family: Family,
  children: readonly Departure[],
): Promise<void> {
  const change = family.ofParent;
  const { store, draft } = change;
  const { id, brood: familyId, step } = children[0]!.record.parent!;
  const prefix = store.keys.children(familyId, step);
  const places = children.map(({ record }) => sortable(record.parent!.index));
  const [open, orphans, entries] = await Promise.all([
    store.read({ prefix }, { order: "descending", limit: 1, keysOnly: true }),
    change.value<Orphans>(store.keys.orphans + familyId),
    readOpenChildren(change, prefix, places),
  ]);
  const ended: Departure[] = [];
  for (const [at, child] of children.entries()) {
    const [entry, resultKey] = [entries[at], store.keys.results(id, step) + places[at]];
    // A child that is retried by hand has reported before.
    if (entry?.id !== child.id) await reportRetry(family, resultKey, child);
    else if (child.isSuspended || (entry.isSuspended && wasCanceled(child))) {
      family.ofChildren.removedChildren.delete(child.id);
      const suspended: OpenChild = { ...entry, isSuspended: true, brood: child.record.brood };
      draft.put(prefix + places[at], JSON.stringify(suspended));
    } else {
      draft.delete(prefix + places[at]);
      if (orphans === true) continue;
      const result: ChildResult = {
        id: child.id,
        brood: familyId,
        at: store.now(),
        ...endOf(child),
      };
      draft.put(resultKey, JSON.stringify(result));
      ended.push(child);
    }
  }
  const reported = ended.length;
  if (reported === 0) return;
  await Promise.all(ended.map((child) => retainJournal(family, child)));
  // Only the last children of a step conflict with each other.
  const isLast = open.count <= reported;
  const [last] = open.entries;
  if (isLast) draft.require({ key: { prefix }, count: { less: reported + 1 } });
  else if (draft.writes.has(textOf(last!.key)))
    draft.require({ key: { prefix }, count: { greater: reported } });
  // An exchange can test this, which also shows that a child is left.
  else draft.require({ key: textOf(last!.key), modRevision: last!.modRevision });
  const parent = isLast ? await change.load(id) : undefined;
  const wait = parent?.record.waits?.find(({ kind, name }) => kind === "children" && name === step);
  if (wait === undefined) return;
  const haveCompleted = ended.every((child) => endOf(child).error === undefined);
  if (wait.isJoined && haveCompleted && (await haveOthersWork(change, familyId)))
    await wakeLater(change, parent!);
  else change.promote(parent!);
}

/** Children that end together are usually close to each other, so that one read covers them. */
async function readOpenChildren(change: QueueChange, prefix: string, places: readonly string[]) {
  const sorted = places.toSorted();
  const span = { start: prefix + sorted[0], end: `${prefix + sorted.at(-1)}\u0000` };
  const { entries } = await change.store.read(span, { limit: 4 * places.length });
  const keys = places.map((place) => prefix + place);
  const wanted = new Set(keys);
  for (const entry of entries) {
    const key = textOf(entry.key);
    if (wanted.has(key)) change.remember(key, entry);
  }
  return await Promise.all(keys.map((key) => change.value<OpenChild>(key)));
}

function wasCanceled({ record }: Departure): boolean {
  return record.state !== "completed" && record.state !== "failed";
}

/** Whether a parent has unfinished children apart from those that end in this transaction. */
async function haveOthersWork({ store, draft }: QueueChange, familyId: string): Promise<boolean> {
  const span = { start: store.keys.children(familyId), end: store.keys.endedChild(familyId, "") };
  const { count } = await store.read(span, { countOnly: true });
  const ending = [...draft.writes.keys()].filter((key) => key >= span.start && key < span.end);
  if (count > ending.length) draft.require({ key: span, count: { greater: ending.length } });
  return count > ending.length;
}

/**
 * A parent that awaits 200 calls of `child` together would replay 200 times if each of them woke it. That it
 * needs them all is a guess, so it is woken anyway, after a delay that grows with the cost of its replay.
 */
async function wakeLater(change: QueueChange, parent: StoredJob): Promise<void> {
  const { waits, runAt } = parent.record;
  const wakeAt = change.store.now() + Math.min(joinedMs.max, joinedMs.perWait * waits!.length);
  if (wakeAt < runAt!) await change.extend(parent, { runAt: wakeAt });
}

/** The parent may have acted on the failure, so that stays its outcome. */
async function reportRetry(family: Family, key: string, child: Departure): Promise<void> {
  const change = family.ofParent;
  // It may have got children, or failed at another step.
  if (await isRetained(family.ofChildren, child.id)) await retainJournal(family, child);
  const { result, error } = endOf(child);
  const before = error === undefined ? await change.value<ChildResult>(key) : undefined;
  if (before?.id === child.id)
    change.draft.put(key, JSON.stringify({ ...before, retried: { result } }));
}

function endOf({ record }: Departure): Pick<ChildResult, "result" | "error"> {
  if (record.isResultDropped) {
    const message = "it has completed, but the store was too full for its result";
    return { error: { name: "ResultDropped", message } };
  }
  if (record.state === "completed") return { result: record.result };
  if (record.state !== "failed") return { error: { name: "Canceled", message: "it was canceled" } };
  return { error: { name: record.error!.name, message: record.error!.message } };
}
