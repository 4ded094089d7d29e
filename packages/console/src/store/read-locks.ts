import { spanOf } from "@d-engine/client/internal";
import { type KvPair, keyToString } from "@d-engine/codec";
import {
  processOf,
  type QueuePlaceKey,
  readPlaceKey,
  recipesRoot,
  sinceKeyOf,
  timeOfId,
} from "@d-engine/coordination/internal";
import type { LocksAnswer, PlaceEntry, QueueEntry } from "../api-types.js";
import { rangeOf, type Store } from "./store.js";

/** The recipes that have queues. Each is read alone, so that other keys cannot crowd it out. */
export const QUEUE_KINDS = ["election", "lock", "once", "semaphore"];
/** Limits on the number and total size of the keys read per kind. */
const kindKeysMax = 10_000;
const kindBytesMax = 4 * 1024 * 1024;
const valueBytesShown = 160;
const leaseReadsAtOnce = 64;

export interface LockSelection {
  /** Lists only the names that start with this text. */
  readonly prefix: string;
  /** Lists only the name that equals `prefix`. */
  readonly isExact?: boolean;
  readonly queuesMax: number;
  /** Maximum number of holders and waiters listed per queue. */
  readonly placesMax: number;
}

interface Queue extends QueuePlaceKey {
  readonly pairs: KvPair[];
}

/** Lists the queues of locks, semaphores and elections, with holders and waiters in order. */
export async function readLocks(
  store: Pick<Store, "query">,
  { prefix, isExact, queuesMax, placesMax }: LockSelection,
): Promise<LocksAnswer> {
  const start = encodeURIComponent(prefix) + (isExact ? "/" : "");
  const kinds = await Promise.all(QUEUE_KINDS.map((kind) => readKind(store, `${kind}/${start}`)));
  const otherKeys = new Map(kinds.flatMap((kind) => kind.otherKeys));
  const queues = kinds.flatMap((kind) => kind.queues);
  const shown = queues.slice(0, queuesMax).map(({ pairs, ...queue }) => ({
    ...queue,
    pairs: pairs.sort((a, b) => a.createRevision - b.createRevision).slice(0, placesMax),
    hidden: Math.max(0, pairs.length - placesMax),
  }));
  const leases = new Set(shown.flatMap(({ pairs }) => pairs.map(({ lease }) => lease)));
  const remaining = await readRemaining(store, [...leases]);
  return {
    queues: shown.map(
      ({ pairs, ...queue }): QueueEntry => ({
        ...queue,
        places: pairs.map((pair, at) => ({
          ...placeOf(pair, at < queue.limit, remaining),
          since: sinceOf(pair, otherKeys),
        })),
      }),
    ),
    more: queues.length > queuesMax || kinds.some(({ more }) => more),
  };
}

async function readKind(store: Pick<Store, "query">, start: string) {
  const span = spanOf({ prefix: recipesRoot + start });
  const { entries, more } = await store.query(rangeOf(span, kindKeysMax), kindBytesMax);
  const queues = new Map<string, Queue>();
  const otherKeys: [string, Uint8Array][] = [];
  let last: string | undefined;
  for (const pair of entries) {
    const key = keyToString(pair.key);
    const place = readPlaceKey(key);
    if (place === undefined) otherKeys.push([key, pair.value]);
    last = place && `${place.limit}/${place.name}`;
    if (place === undefined || last === undefined) continue;
    const queue = queues.get(last) ?? { ...place, pairs: [] };
    queue.pairs.push(pair);
    queues.set(last, queue);
  }
  // Keys are sorted by random ID, so a truncated queue may be missing its holder.
  if (more && last !== undefined) queues.delete(last);
  return { queues: [...queues.values()], otherKeys, more };
}

/** Maps each lease that still exists to the time until it expires. */
async function readRemaining(store: Pick<Store, "query">, ids: readonly number[]) {
  const remaining = new Map<number, number>();
  const read = async (id: number): Promise<void> => {
    const { ttlMs, remainingMs } = await store.query({ kind: "leaseTimeToLive", id, keys: false });
    if (ttlMs !== 0) remaining.set(id, remainingMs);
  };
  for (let at = 0; at < ids.length; at += leaseReadsAtOnce) {
    await Promise.all(ids.slice(at, at + leaseReadsAtOnce).map(read));
  }
  return remaining;
}

function sinceOf(pair: KvPair, otherKeys: ReadonlyMap<string, Uint8Array>): number | null {
  const key = keyToString(pair.key);
  const recorded = otherKeys.get(sinceKeyOf(key, pair.createRevision));
  if (recorded === undefined) return timeOfId(key) ?? null;
  const digits = keyToString(recorded);
  // Any client can write keys that look like ours.
  return /^\d{1,15}$/.test(digits) ? Number(digits) : null;
}

function placeOf(
  pair: KvPair,
  holds: boolean,
  remaining: ReadonlyMap<number, number>,
): Omit<PlaceEntry, "since"> {
  const { key, value, createRevision: token, lease } = pair;
  return {
    key: Buffer.from(key).toString("base64"),
    ...{ token, holds, lease },
    remainingMs: remaining.get(lease) ?? null,
    value: Buffer.from(value.subarray(0, valueBytesShown)).toString("base64"),
    valueBytes: value.length,
    process: processOf(keyToString(key)) ?? null,
  };
}
