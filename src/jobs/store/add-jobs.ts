import { EngineError } from "../../base/errors.ts";
import { hasReplica, readReplica } from "../../coordination/internal/local-reads.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import type { AddResult } from "../api/job-types.ts";
import { newOrder } from "../core/sortable.ts";
import { addDeduped, countNewDeduped } from "./dedupe.ts";
import type { QueueReader } from "./draft.ts";
import { changed, type JobRecord, parseRecord } from "./job-record.ts";
import type { PreparedJob } from "./prepare-job.ts";
import type { QueueChange } from "./queue-change.ts";
import { parseConfig } from "./queue-config.ts";

/** The number of unfinished jobs, which each change reads once. */
const backlogs = new WeakMap<QueueChange, Promise<number>>();

/** Returns how many more jobs the queue takes, which is negative if it has too many. */
export async function readRoom(change: QueueChange): Promise<number> {
  const { store } = change;
  if (!backlogs.has(change)) {
    const open = store.read({ prefix: store.keys.open }, { countOnly: true });
    backlogs.set(
      change,
      open.then((read) => read.count),
    );
  }
  const [backlog, { config }] = await Promise.all([backlogs.get(change)!, change.basis()]);
  return config.jobsMax - backlog - change.added.size;
}

/** @throws EngineError `RATE_LIMITED` unless the queue has room for `count` more jobs */
export async function checkRoom(change: QueueChange, count: number): Promise<void> {
  const room = await readRoom(change);
  if (count > Math.max(0, room)) throw queueFull(change, room, count);
}

export function queueFull({ store, known }: QueueChange, room: number, count: number): EngineError {
  const { jobsMax } = known.config;
  return new EngineError(
    "RATE_LIMITED",
    `queue ${JSON.stringify(store.name)} has ${jobsMax - room} unfinished jobs, and ${count} more would ` +
      `exceed jobsMax = ${jobsMax}; add workers, retry later, or raise it with configure()`,
  );
}

/** Adds the jobs whose ids are free. If it throws, it has added none. `tx` is the user's transaction. */
export async function addJobs(
  change: QueueChange,
  jobs: readonly PreparedJob[],
  tx?: Transaction,
): Promise<AddResult[]> {
  change.mayEvict = true;
  const unnamed = jobs.filter(({ id, record }) => (id ?? record.dedupe) === undefined);
  if (tx && hasReplica(change.store.client) && jobs.every(({ record }) => !record.dedupe)) {
    const added = await addUnconfirmed(change, jobs, tx);
    if (added !== undefined) return added;
  }
  const [free, deduped] = await Promise.all([
    freeIds(change, jobs),
    countNewDeduped(change, jobs),
    checkRoom(change, 0),
  ]);
  await checkRoom(change, free.size + deduped + unnamed.length);
  const results: AddResult[] = [];
  for (const job of jobs) {
    const { id, json, record } = job;
    if (record.dedupe !== undefined) results.push(await addDeduped(change, job));
    else if (id !== undefined && (!free.has(id) || change.added.has(id)))
      results.push({ id, added: false });
    else {
      if (id !== undefined) takeId(change, id, free.get(id));
      const unique = id === undefined ? record : changed(record, { nonce: change.order() });
      results.push({ id: change.insert(id, unique, json), added: true });
    }
  }
  return results;
}

/** A queue's capacity according to this machine's copy. Each change reads it once. */
const localViews = new WeakMap<QueueChange, ReturnType<typeof readLocalView>>();

async function readLocalView({ store: { client, keys } }: QueueChange) {
  const [config, open] = await Promise.all([
    readReplica(client, keys.config),
    readReplica(client, { prefix: keys.open }, { countOnly: true }),
  ]);
  if (config === undefined || open === undefined) return undefined;
  const { jobsMax } = parseConfig(config.entries[0]?.value);
  return { capacity: jobsMax - open.count, revision: config.revision };
}

/**
 * Adds jobs without asking other members, unless the queue seems full or an id taken. The stale revision only
 * makes them unique. They get their places when the user's transaction commits.
 */
async function addUnconfirmed(
  change: QueueChange,
  jobs: readonly PreparedJob[],
  tx: Transaction,
): Promise<AddResult[] | undefined> {
  if (!localViews.has(change)) localViews.set(change, readLocalView(change));
  const view = await localViews.get(change);
  if (view === undefined || change.added.size + jobs.length > view.capacity) return undefined;
  if (jobs.some(({ id }) => id !== undefined && change.added.has(id))) return undefined;
  if (!(await seemFree(change.store, jobs))) return undefined;
  // As reads of the transaction, these belong to its snapshot, and its commit checks them.
  const guards = await Promise.all(guardsOf(change.store, jobs).map((key) => tx.get(key)));
  if (guards.some((value) => value !== undefined)) return undefined;
  return jobs.map(({ id, record, json }) => {
    const nonce = newOrder(change.store.clock, view.revision);
    const unique = id === undefined ? record : changed(record, { nonce });
    return { id: change.insert(id ?? nonce, unique, json), added: true };
  });
}

/** More ids are cheaper to check in one confirmed read. */
const localIdsMax = 32;

/** Whether the jobs' ids differ, and are free in this machine's copy. The commit must check that again. */
export async function seemFree(store: QueueReader, jobs: readonly PreparedJob[]): Promise<boolean> {
  const guards = guardsOf(store, jobs);
  if (guards.length > 2 * localIdsMax || new Set(guards).size < guards.length) return false;
  const reads = guards.map((key) => readReplica(store.client, key, { countOnly: true }));
  return (await Promise.all(reads)).every((read) => read?.count === 0);
}

/** Returns the keys that exist while one of the jobs' ids is taken. */
function guardsOf({ keys }: QueueReader, jobs: readonly PreparedJob[]): string[] {
  return jobs.flatMap(({ id }) => (id === undefined ? [] : [keys.job(id), keys.unique(id)]));
}

/** Returns the given ids that are free, each with the finished job that still has it, if any. */
async function freeIds(
  change: QueueChange,
  jobs: readonly PreparedJob[],
): Promise<Map<string, JobRecord | undefined>> {
  const { store } = change;
  const free = new Map<string, JobRecord | undefined>();
  const ids = [...new Set(jobs.flatMap(({ id }) => id ?? []))];
  if (ids.length === 0) return free;
  const guards = ids.flatMap((id) => [store.keys.job(id), store.keys.unique(id)]);
  const [stored] = await Promise.all([store.values(guards), change.basis()]);
  for (const [at, id] of ids.entries()) {
    if (change.added.has(id) || stored[2 * at + 1] !== undefined) continue;
    const holder = change.hasErased(id)
      ? undefined
      : stored[2 * at] && parseRecord(stored[2 * at]!);
    if (holder === undefined || isAwaitingTrim(change, holder)) free.set(id, holder);
  }
  return free;
}

/** Whether a finished job is not to be kept. It stays for a moment, so that `result` can read it. */
function isAwaitingTrim(change: QueueChange, { state, finishedAt }: JobRecord): boolean {
  if (state !== "completed" && state !== "failed") return false;
  const { count, forMs } = change.known.config.keep[state];
  return count === 0 || finishedAt! + forMs <= change.store.now();
}

function takeId(change: QueueChange, id: string, holder: JobRecord | undefined): void {
  const { draft } = change;
  const { keys } = change.store;
  draft.require({ key: keys.unique(id), exists: false });
  if (holder !== undefined) {
    draft.require({ key: keys.prefix + holder.key, exists: true });
    draft.delete(keys.prefix + holder.key);
    change.deleteSteps(id, holder);
  } else if (!change.hasErased(id)) draft.require({ key: keys.job(id), exists: false });
}
