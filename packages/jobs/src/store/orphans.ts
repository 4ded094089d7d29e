import { isEngineError } from "@d-engine/core";
import { markOrphans, type OpenChild, type Orphans } from "./family.js";
import { parse, textOf } from "./job-record.js";
import { spanOf } from "./queue-keys.js";
import type { QueueStore } from "./queue-store.js";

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
      const brood = textOf(marker.key).slice(orphans.length);
      for (const other of await cancelSome(store, brood, limit, signal)) queues.add(other);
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
  brood: string,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<ReadonlySet<string>> {
  const [marker, prefix] = [store.keys.orphans + brood, store.keys.children(brood)];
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
      // A child that was canceled gracefully gets to undo its work.
      const isUndoing = Boolean(job && cancellation && !job.claim?.entry.isCanceled);
      if (!suspends) draft.delete(textOf(key));
      else if (!child.hasEnded && !isUndoing)
        draft.put(textOf(key), JSON.stringify({ ...child, isSuspended: true }));
      return { child, change, job, isUndoing };
    });
    for (const { child, change, job, isUndoing } of await Promise.all(loads)) {
      if (!child.hasEnded && job?.record.parent && job.record.finishedAt === undefined) {
        if (!isUndoing) await change.remove(job, { suspends });
        else if (job.claim && !suspends)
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
