import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { keyString } from "../follow/prefix-follower.ts";
import { checkListing, escapedPrefix, type ListingOptions } from "../listing-options.ts";
import { type ProcessInfo, processOf } from "../ownership/process-label.ts";
import { timeOfId } from "../ownership/shared-lease.ts";
import { gateOf } from "../promised/start-gate.ts";
import { readPlaceKey, sinceKeyOf } from "../queue/queue-keys.ts";
import { recipesRoot } from "../recipe-keys.ts";
import { portsOf } from "../recipe-ports.ts";

/** The recipes that have holders and waiters. */
export type LockKind = "election" | "lock" | "once" | "semaphore";

/** A holder of a lock, or a caller that waits for it. */
export interface LockEntry {
  /** The fencing token, which a waiter keeps when it becomes the holder. */
  readonly token: number;
  /** The process that holds or waits, or `undefined` if its key names none. */
  readonly process: ProcessInfo | undefined;
  /**
   * When the process began to hold the lock or to wait for it, in milliseconds since the epoch by
   * its own clock. For up to 1.5 seconds, a new holder still shows when it began to wait.
   * `undefined` if its key has no time.
   */
  readonly since: number | undefined;
  /** The time from `since` to the listing, in milliseconds. */
  readonly elapsedMs: number | undefined;
  /** The entry's key in the store. */
  readonly key: Uint8Array;
  /** The value that identifies a candidate in an election. */
  readonly value: Uint8Array;
  readonly lease: number;
  /** Milliseconds until the lease expires unless it is renewed; `undefined` if it has ended. */
  readonly remainingMs: number | undefined;
}

/** A lock, semaphore, election or `once` that is held. */
export interface LockInfo {
  readonly kind: LockKind;
  readonly name: string;
  /** How many callers can hold it at once. */
  readonly limit: number;
  readonly holders: readonly LockEntry[];
  /** In the order in which they will get it. */
  readonly waiters: readonly LockEntry[];
  /**
   * Whether callers are waiting and every holder has held it for a minute or more. Never true for
   * an election, where that is normal.
   */
  readonly isStuck: boolean;
}

/** The result of `listLocks`. */
export interface LockList {
  readonly locks: readonly LockInfo[];
  /** Whether the list was truncated. A longer `prefix` shows the rest. */
  readonly more: boolean;
}

/** Each kind is read alone, so that other keys cannot crowd it out. */
export const LOCK_KINDS: readonly LockKind[] = ["election", "lock", "once", "semaphore"];

const kindKeysMax = 10_000;
const leaseReadsAtOnce = 64;
const stuckAfterMs = 60_000;

const check = checkListing("listLocks");

/**
 * Lists the locks, semaphores and elections that are held, with their holders and waiters, by kind
 * and name. It reads up to 10,000 keys of each kind, and a holder or waiter has one or two.
 *
 * @example
 * const { locks } = await listLocks(client, { prefix: "invoice/" });
 * for (const { name, holders } of locks) console.log(name, holders[0]?.process?.pid);
 * @throws EngineError `PERMISSION_DENIED` unless the user may read `_coordination/KIND/PREFIX` for
 *   every kind
 */
export async function listLocks(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  options: ListingOptions = {},
): Promise<LockList> {
  check({ client, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => listLocks(given, left));
  const { prefix, signal } = options;
  const { locks, more } = await readLockQueues(client, LOCK_KINDS, escapedPrefix(prefix), signal);
  return { locks: await withLeases(client, locks, signal), more };
}

/** Reads the queues whose keys continue with `start` after the kind. Leaves `remainingMs` unset. */
export async function readLockQueues(
  client: CoordinationClient,
  kinds: readonly LockKind[],
  start: string,
  signal?: AbortSignal,
): Promise<LockList> {
  const read = async (kind: LockKind): Promise<LockList> => {
    const { entries, more } = await client.range(
      { prefix: `${recipesRoot}${kind}/${start}` },
      { limit: kindKeysMax, ...(signal && { signal }) },
    );
    return { locks: locksIn(kind, entries, more, portsOf(client).clock.wallMs()), more };
  };
  const lists = await Promise.all(kinds.map(read));
  return { locks: lists.flatMap(({ locks }) => locks), more: lists.some(({ more }) => more) };
}

/** Fills in `remainingMs`, with one read for each lease. */
export async function withLeases<Info extends LockInfo>(
  client: CoordinationClient,
  locks: readonly Info[],
  signal?: AbortSignal,
): Promise<Info[]> {
  const entries = locks.flatMap(({ holders, waiters }) => [...holders, ...waiters]);
  const ids = [...new Set(entries.map(({ lease }) => lease))].filter((id) => id !== 0);
  const remaining = new Map<number, number | undefined>();
  const read = async (id: number): Promise<void> => {
    remaining.set(id, (await client.leaseTimeToLive(id, signal && { signal }))?.remainingMs);
  };
  for (let at = 0; at < ids.length; at += leaseReadsAtOnce) {
    await Promise.all(ids.slice(at, at + leaseReadsAtOnce).map(read));
  }
  const filled = (entry: LockEntry) => ({ ...entry, remainingMs: remaining.get(entry.lease) });
  return locks.map((lock) => ({
    ...lock,
    holders: lock.holders.map(filled),
    waiters: lock.waiters.map(filled),
  }));
}

function locksIn(
  kind: LockKind,
  records: readonly KeyRecord[],
  isTruncated: boolean,
  nowMs: number,
): LockInfo[] {
  const queues = new Map<string, { name: string; limit: number; records: KeyRecord[] }>();
  const otherKeys = new Map<string, Uint8Array>();
  let last: string | undefined;
  for (const record of records) {
    const key = keyString(record.key);
    const place = readPlaceKey(key);
    if (place === undefined) otherKeys.set(key, record.value);
    last = place && `${place.limit}/${place.name}`;
    if (place === undefined || last === undefined) continue;
    const queue = queues.get(last) ?? { ...place, records: [] };
    queue.records.push(record);
    queues.set(last, queue);
  }
  // Keys are sorted by random ID, so a truncated queue may be missing its holder.
  if (isTruncated && last !== undefined) queues.delete(last);
  return [...queues.values()].map(({ name, limit, records: queued }) => {
    const entries = queued
      .sort((a, b) => a.createRevision - b.createRevision)
      .map((record) => entryOf(record, otherKeys, nowMs));
    const [holders, waiters] = [entries.slice(0, limit), entries.slice(limit)];
    const isLong = holders.every(({ elapsedMs = 0 }) => elapsedMs >= stuckAfterMs);
    const isStuck = kind !== "election" && waiters.length > 0 && isLong;
    return { kind, name, limit, holders, waiters, isStuck };
  });
}

function entryOf(
  { key, value, lease, createRevision: token }: KeyRecord,
  otherKeys: ReadonlyMap<string, Uint8Array>,
  nowMs: number,
): LockEntry {
  const text = keyString(key);
  const recorded = otherKeys.get(sinceKeyOf(text, token));
  const since = recorded === undefined ? timeOfId(text) : timeIn(recorded);
  const elapsedMs = since === undefined ? undefined : Math.max(0, Math.floor(nowMs - since));
  return {
    token,
    process: processOf(text),
    since,
    elapsedMs,
    key,
    value,
    lease,
    remainingMs: undefined,
  };
}

/** Any client can write keys that look like ours. */
function timeIn(value: Uint8Array): number | undefined {
  const digits = new TextDecoder().decode(value);
  return /^\d{1,15}$/.test(digits) ? Number(digits) : undefined;
}
