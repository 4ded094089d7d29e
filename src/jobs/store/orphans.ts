import { isEngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import { markOrphans, type OpenChild, type Orphans } from "./family.ts";
import { parse, type StoredJob } from "./job-record.ts";
import type { QueueChange } from "./queue-change.ts";
import { spanOf } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";
import { isUndoing } from "./undoing.ts";
import { cancelGracefully, isReachable } from "./waits.ts";

/** The most children that one transaction cancels. */
const batchMax = 200;

/**
 * Cancels or suspends the children of the jobs that have ended in this queue, and their children in
 * turn. It is safe to interrupt, and to run in several places at once.
 */
export async function cancelOrphans(first: QueueStore, signal?: AbortSignal): Promise<void> {
  const queues = new Set([first.name]);
  let limit = batchMax;
  // Iterating over a set also visits what is added meanwhile.
  for (const name of queues) {
    const store = first.sibling(name);
    const { orphans } = store.keys;
    const [marker] = (await store.read({ prefix: orphans }, { limit: 1, keysOnly: true })).entries;
    queues.delete(name);
    if (marker === undefined) continue;
    queues.add(name);
    try {
      const familyId = textOf(marker.key).slice(orphans.length);
      for (const other of await cancelSome(store, familyId, limit, signal)) queues.add(other);
    } catch (error) {
      // The store may be configured for smaller transactions.
      if (!isEngineError(error, "INVALID_REQUEST") || limit === 1) throw error;
      limit = Math.ceil(limit / 4);
    }
  }
}

/** Returns the queues that have more orphans as a result. */
function cancelSome(
  store: QueueStore,
  familyId: string,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<ReadonlySet<string>> {
  const [marker, prefix] = [store.keys.orphans + familyId, store.keys.children(familyId)];
  return store.move(async (ofParent, tx) => {
    const { draft } = ofParent;
    const changes = store.changesIn(tx);
    const orphans = await ofParent.value<Orphans>(marker);
    if (orphans === undefined) return changes.orphaning;
    const suspends = orphans !== true;
    const span = { ...spanOf(prefix), start: prefix + (suspends ? orphans.suspendFrom : "") };
    const { entries, more } = await store.read(span, { limit });
    const loads = entries.map(async ({ key, value, modRevision }) => {
      const child = parse<OpenChild>(value);
      const change = changes.of(store.sibling(child.queue));
      draft.require({ key, modRevision });
      const [job, cancellation] = await Promise.all([
        change.load(child.id),
        change.value(change.store.keys.cancellation(child.id)),
      ]);
      // A child that is cleaning up gets to finish that, and reports its own end.
      const isEnding =
        job !== undefined &&
        (isReachable(job) ? cancellation !== undefined : endsAfterUndoing(job));
      if (!suspends) draft.delete(textOf(key));
      else if (!child.hasEnded && !isEnding)
        draft.put(textOf(key), JSON.stringify({ ...child, isSuspended: true }));
      return { child, change, job, isEnding };
    });
    for (const { child, change, job, isEnding } of await Promise.all(loads)) {
      if (!child.hasEnded && job?.record.parent && job.record.finishedAt === undefined) {
        if (!isEnding) await (suspends ? suspend(change, job) : change.cancel(job));
        else if (job.claim && !suspends && isReachable(job))
          change.markActive({ ...job, claim: job.claim }, { isOrphan: true });
      }
      if (suspends) continue;
      if (job === undefined) {
        change.draft.clear(change.store.keys.steps(child.id));
        if (child.brood === undefined) continue;
        markOrphans(change, child.brood, true);
        changes.orphaning.add(child.queue);
      } else if (child.hasEnded) change.draft.delete(change.store.keys.retained(child.id));
    }
    if (!more) draft.delete(marker);
    else if (suspends) {
      const suspendFrom = `${textOf(entries.at(-1)!.key).slice(prefix.length)}\u0000`;
      draft.put(marker, JSON.stringify({ suspendFrom }));
    }
    return changes.orphaning;
  }, signal);
}

function endsAfterUndoing({ record, claim }: StoredJob): boolean {
  return isUndoing(record) || claim?.entry.afterCancel === "undo";
}

/** Stops the child of a failed parent. If it has begun, its handler gets to release what it holds. */
async function suspend(change: QueueChange, job: StoredJob): Promise<void> {
  const { store } = change;
  const { id, record, claim } = job;
  const [journal, [worker]] = await Promise.all([
    store.read(store.keys.journal(id), { countOnly: true }),
    claim === undefined ? [] : store.values([store.keys.workers + claim.entry.worker]),
  ]);
  const hasSteps = journal.count > 0 && (claim ?? record.startedAt) !== undefined;
  // A running child may be in its first step, which only its worker knows.
  const hasBegun = hasSteps || worker !== undefined;
  if (!hasBegun || !isReachable(job))
    return await (record.undo ? change.cancel(job) : change.remove(job, { suspends: true }));
  await cancelGracefully(change, job);
  const marked = await change.load(id);
  if (marked?.claim !== undefined && !hasSteps)
    change.markActive({ ...marked, claim: marked.claim }, { isOrphan: true, hasNoSteps: true });
}
