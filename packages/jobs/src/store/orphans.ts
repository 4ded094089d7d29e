import { isEngineError } from "@d-engine/core";
import type { OpenChild } from "./family.js";
import { parse, textOf } from "./job-record.js";
import type { QueueStore } from "./queue-store.js";

/** The most children that one transaction cancels. */
const batchMax = 200;

/**
 * Cancels the children of the jobs that have ended in this queue, and their children in turn. It is
 * safe to interrupt, and to run in several places at once.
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
  return store.move(async ({ draft }, tx) => {
    const changes = store.changesIn(tx);
    const { entries, more } = await store.read({ prefix: store.keys.children(brood) }, { limit });
    const loads = entries.map(async ({ key, value }) => {
      const { queue, id } = parse<OpenChild>(value);
      const change = changes.of(store.sibling(queue));
      draft.delete(textOf(key));
      return { change, job: await change.load(id) };
    });
    for (const { change, job } of await Promise.all(loads)) {
      const isOrphan = job?.record.parent?.brood === brood && job.record.finishedAt === undefined;
      if (isOrphan) await change.remove(job);
    }
    if (!more) draft.delete(store.keys.orphans + brood);
    return changes.orphaning;
  }, signal);
}
