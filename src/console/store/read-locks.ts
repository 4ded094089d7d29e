import {
  LOCK_KINDS,
  type LockEntry,
  type LockInfo,
  readLockQueues,
  withLeases,
} from "../../coordination/lock/list-locks.ts";
import type { LocksAnswer, PlaceEntry, QueueEntry } from "../api-types.ts";
import type { ClientStore } from "./store.ts";
import { StoreClient } from "./store-client.ts";

const queuesMax = 100;
/** Maximum number of holders and waiters listed per queue. */
const placesMax = 20;
/** Limits the total size of the keys read per kind. */
const kindBytesMax = 4 * 1024 * 1024;
const valueBytesShown = 160;

/** Lists as many locks, semaphores and elections as a page shows, with the stuck ones first. */
export async function readLocks(store: ClientStore): Promise<LocksAnswer> {
  await using client = new StoreClient({
    ...store,
    query: (query) => store.query(query, kindBytesMax),
  });
  const { locks, more } = await readLockQueues(client, LOCK_KINDS, "");
  const shown = [...locks]
    .sort((a, b) => Number(b.isStuck) - Number(a.isStuck))
    .slice(0, queuesMax)
    .map(shortened);
  return {
    queues: (await withLeases(client, shown)).map(queueOf),
    more: more || locks.length > queuesMax,
  };
}

function shortened({ holders, waiters, ...lock }: LockInfo): LockInfo & { hidden: number } {
  return {
    ...lock,
    holders: holders.slice(0, placesMax),
    waiters: waiters.slice(0, Math.max(0, placesMax - holders.length)),
    hidden: Math.max(0, holders.length + waiters.length - placesMax),
  };
}

function queueOf(lock: LockInfo & { hidden: number }): QueueEntry {
  const { kind, name, limit, holders, waiters, hidden, isStuck } = lock;
  const places = [...holders, ...waiters].map((entry, at) => placeOf(entry, at < limit));
  return { kind, name, limit, places, hidden, stuck: isStuck };
}

function placeOf(entry: LockEntry, holds: boolean): PlaceEntry {
  const { key, value, token, lease } = entry;
  return {
    key: Buffer.from(key).toString("base64"),
    ...{ token, holds, lease },
    since: entry.since ?? null,
    elapsedMs: entry.elapsedMs ?? null,
    remainingMs: entry.remainingMs ?? null,
    value: Buffer.from(value.subarray(0, valueBytesShown)).toString("base64"),
    valueBytes: value.length,
    process: entry.process ?? null,
  };
}
