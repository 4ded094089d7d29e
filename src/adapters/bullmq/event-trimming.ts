import { isEngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { removeSpan } from "../remove-all.ts";
import type { QueueKeys } from "./queue-keys.ts";
import type { Meta } from "./queue-meta.ts";
import { readCounts, readEntries, readJson, type Store } from "./store/reads.ts";
import { warnAbout } from "./warn-about.ts";

const defaultMaxLength = 10_000;
const eventsBetweenTrimsMin = 100;
const excessKeysMax = 5_000;
/** Limits on a queue's events in a full store, and how often a client enforces them. */
const whenFull = { keys: 1_000, bytes: 256 * 1024, everyMs: 1_000 };

/** Returns how many events a queue with these settings keeps. */
export function maxEventsOf(meta: Meta | undefined): number {
  return Number(meta?.["opts.maxLenEvents"] ?? defaultMaxLength);
}

/** Deletes old events, keeping at least `maxLength`. Resolves to the number that it deleted. */
export async function trimEvents(
  store: Store,
  queue: QueueKeys,
  maxLength: number,
): Promise<number> {
  const newestFirst = { order: "descending", keysOnly: true } as const;
  let kept = 0;
  let deleted = 0;
  let end: string | undefined;
  for (const { key } of await readEntries(store, { prefix: queue.events }, newestFirst)) {
    if (kept < maxLength) kept += eventCountOf(key);
    else {
      end ??= `${key}\0`;
      deleted += eventCountOf(key);
    }
  }
  if (end !== undefined) await removeSpan(store.client, { start: queue.events, end });
  return deleted;
}

/**
 * Counts events that were written, to keep their number near the limit. A client trims after its
 * first write, in case it never makes many, and then whenever it has written a quarter of the limit.
 */
export function noteEvents(
  store: Store,
  queue: QueueKeys,
  { count, maxLength }: { readonly count: number; readonly maxLength: number | undefined },
): void {
  const state = store.cache.memo(queue.events, () => ({ untilTrim: 0, isFirst: true }));
  state.untilTrim -= count;
  if (state.untilTrim <= 0) void trimInBackground(store, queue, state, maxLength);
}

/**
 * Finishes the trim of an exchange in the background, down to `keep` keys. An exchange stops at any
 * value over 4 KiB, such as the events of `addBulk` or a large result.
 */
export function finishEventTrim(store: Store, queue: QueueKeys, keep: number): void {
  const state = store.cache.memo(`${queue.events}excess`, () => ({ isRunning: false }));
  if (state.isRunning) return;
  state.isRunning = true;
  deleteExcessKeys(store.client, queue.events, keep)
    .catch((error: unknown) => onTrimFailed(store.client, queue, error))
    .finally(() => {
      state.isRunning = false;
    });
}

async function deleteExcessKeys(client: EngineClient, prefix: string, keep: number): Promise<void> {
  const excess = (await client.range({ prefix }, { countOnly: true })).count - keep;
  if (excess <= 0) return;
  const limit = Math.min(excess, excessKeysMax);
  const { entries, count } = await client.range({ prefix }, { limit, keysOnly: true });
  // Another worker may have trimmed since the first count.
  const last = entries[Math.min(entries.length, count - keep) - 1];
  if (last !== undefined) await client.deleteRange({ start: prefix, end: `${textOf(last.key)}\0` });
}

/**
 * Deletes all but the newest events, because the store is full. Events hold copies of results, so they
 * could keep it full after all jobs are gone. Listeners that keep up get them from a watch anyway.
 */
export function shedEvents(store: Store, queue: QueueKeys): void {
  const state = store.cache.memo(`${queue.events}shed`, () => ({ notBeforeMs: 0 }));
  const nowMs = store.clock.nowMs();
  if (nowMs < state.notBeforeMs) return;
  state.notBeforeMs = nowMs + whenFull.everyMs;
  const shed = async (): Promise<void> => {
    const newestFirst = { order: "descending", limit: whenFull.keys } as const;
    const { entries, more } = await store.client.range({ prefix: queue.events }, newestFirst);
    let bytes = 0;
    const over = entries.find(({ value }) => {
      bytes += value.length;
      return bytes > whenFull.bytes;
    });
    const last = over ?? (more ? entries.at(-1) : undefined);
    if (last !== undefined)
      await removeSpan(store.client, { start: queue.events, end: `${textOf(last.key)}\0` });
  };
  shed().catch((error: unknown) => onTrimFailed(store.client, queue, error));
}

function onTrimFailed(client: EngineClient, queue: QueueKeys, error: unknown): void {
  const isLeftToNextTrim = isPassing(error) || isEngineError(error, "CLOSED");
  if (!isLeftToNextTrim)
    warnAbout(client, queue, `cannot trim the events of ${queue.qualifiedName}`, error);
}

/** A chunk's key ends with the number of its events. */
function eventCountOf(key: string): number {
  return Number(key.slice(key.lastIndexOf(".") + 1));
}

async function trimInBackground(
  store: Store,
  queue: QueueKeys,
  state: { untilTrim: number; isFirst: boolean },
  given: number | undefined,
): Promise<void> {
  let maxLength = defaultMaxLength;
  state.untilTrim = Number.POSITIVE_INFINITY;
  try {
    const meta = await readJson<Meta>(store, queue.meta);
    maxLength = Number(given ?? maxEventsOf(meta));
    // Counting is cheap, so a short-lived client lists the keys only if they exceed the limit.
    const [keys = 0] = state.isFirst ? await readCounts(store, [{ prefix: queue.events }]) : [];
    if (!state.isFirst || keys > maxLength) await trimEvents(store, queue, maxLength);
  } catch (error) {
    onTrimFailed(store.client, queue, error);
  } finally {
    state.isFirst = false;
    state.untilTrim = Math.max(eventsBetweenTrimsMin, maxLength / 4);
  }
}
