import { spanOf } from "@d-engine/client/internal";
import { type KvPair, keyToString } from "@d-engine/codec";
import { type QueuePlaceKey, readPlaceKey, recipesRoot } from "@d-engine/coordination/internal";
import type { LocksAnswer, PlaceEntry, QueueEntry } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import { type CallContext, queryLocal } from "./call.js";
import { base64 } from "./fields.js";
import { currentState } from "./keys.js";

/** Limits on the number and total size of the recipe keys read per call. */
const recipeKeysMax = 10_000;
const recipeBytesMax = 4 * 1024 * 1024;
/** Maximum number of entries listed per queue. */
const placesShown = 20;
const queuesShown = 100;
const valueBytesShown = 160;

interface Place extends QueuePlaceKey {
  readonly pair: KvPair;
}

/** Lists the queues of locks, semaphores and elections, with holders and waiters in order. */
export async function listLocks(_: Fields, context: CallContext): Promise<LocksAnswer> {
  const span = spanOf({ prefix: recipesRoot });
  const query = { kind: "range", ...span, ...currentState, limit: recipeKeysMax } as const;
  const { entries, more } = await queryLocal(context, query, recipeBytesMax);
  const queues = [...queuesOf(entries).values()];
  // Keys are sorted by random ID, so a truncated queue may be missing its holder.
  if (more) queues.pop();
  const shown = queues.slice(0, queuesShown);
  return {
    queues: await Promise.all(shown.map((places) => queueEntry(places, context))),
    more: more || queues.length > queuesShown,
  };
}

function queuesOf(pairs: readonly KvPair[]): Map<string, Place[]> {
  const queues = new Map<string, Place[]>();
  for (const pair of pairs) {
    const place = readPlaceKey(keyToString(pair.key));
    if (place === undefined) continue;
    const id = JSON.stringify([place.kind, place.name, place.limit]);
    const queue = queues.get(id) ?? [];
    queue.push({ ...place, pair });
    queues.set(id, queue);
  }
  return queues;
}

async function queueEntry(places: readonly Place[], context: CallContext): Promise<QueueEntry> {
  const { kind = "", name = "", limit = 1 } = places[0] ?? {};
  const inOrder = [...places].sort((a, b) => a.pair.createRevision - b.pair.createRevision);
  const shown = inOrder.slice(0, placesShown);
  const entries = shown.map((place, at) => placeEntry(place, at < limit, context));
  return {
    kind,
    name,
    limit,
    places: await Promise.all(entries),
    hidden: places.length - shown.length,
  };
}

async function placeEntry(
  { pair }: Place,
  holds: boolean,
  context: CallContext,
): Promise<PlaceEntry> {
  const { key, value, createRevision: token, lease } = pair;
  const { ttlMs, remainingMs } = await queryLocal(context, {
    kind: "leaseTimeToLive",
    id: lease,
    keys: false,
  });
  return {
    key: base64(key),
    ...{ token, holds, lease },
    remainingMs: ttlMs === 0 ? null : remainingMs,
    value: base64(value.subarray(0, valueBytesShown)),
  };
}
