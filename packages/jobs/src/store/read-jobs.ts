import type { CallOptions } from "@d-engine/client";
import { processOf, scopeOf, WaitBounds } from "@d-engine/coordination/internal";
import { EngineError, isEngineError } from "@d-engine/core";
import { JobFailedError } from "../api/job-errors.js";
import type { JobCounts, JobInfo, JobState, ListOptions } from "../api/job-types.js";
import {
  type ActiveEntry,
  type Entry,
  EXTENDED,
  type JobRecord,
  missingPart,
  NEVER,
  parse,
  parseRecord,
} from "./job-record.js";
import type { QueueKeys, Span } from "./queue-keys.js";
import type { QueueStore } from "./queue-store.js";
import { readIndex, wholeIndex } from "./read-index.js";

const states = ["waiting", "delayed", "active", "completed", "failed"] as const;
/** A page ends after this much data. */
export const PAGE_BYTES_MAX = 2 * 1024 * 1024;

/** A job without its data. */
export interface JobHead {
  readonly id: string;
  readonly record: JobRecord;
  readonly active: ActiveEntry | undefined;
}

/** A job as it is stored, and as users see it. */
export interface ReadJob extends JobHead {
  readonly info: JobInfo;
}

export interface ReadPage {
  readonly jobs: readonly ReadJob[];
  readonly next: string | undefined;
}

/** Reads jobs at one revision. */
export async function readJobs(
  store: QueueStore,
  ids: readonly string[],
  options?: CallOptions,
): Promise<(JobInfo | undefined)[]> {
  return (await readWholeJobs(store, ids, options)).map((job) => job?.info);
}

export async function readWholeJobs(
  store: QueueStore,
  ids: readonly string[],
  options?: CallOptions,
): Promise<(ReadJob | undefined)[]> {
  if (ids.length === 0) return [];
  const { keys } = store;
  const wanted = ids.flatMap((id) => [
    keys.job(id),
    keys.active(id),
    keys.data(id),
    keys.progress(id),
  ]);
  const values = await store.values(wanted, options);
  return ids.map((id, at) => {
    const [record, active, data, progress] = values.slice(4 * at, 4 * at + 4);
    const head = headOf(id, record, active);
    if (head === undefined) return undefined;
    if (data === undefined) throw missingPart(id, "data");
    const info = infoOf(id, head.record, parse(data), head.active);
    return {
      ...head,
      info: progress === undefined ? info : { ...info, progress: parse(progress) },
    };
  });
}

export async function readHeads(
  store: QueueStore,
  ids: readonly string[],
  options?: CallOptions,
): Promise<(JobHead | undefined)[]> {
  if (ids.length === 0) return [];
  const { keys } = store;
  const values = await store.values(
    ids.flatMap((id) => [keys.job(id), keys.active(id)]),
    options,
  );
  return ids.map((id, at) => headOf(id, values[2 * at], values[2 * at + 1]));
}

function headOf(id: string, record?: Uint8Array, active?: Uint8Array): JobHead | undefined {
  return (
    record && { id, record: parseRecord(record), active: active && parse<ActiveEntry>(active) }
  );
}

export function stateOf({ record, active }: Omit<JobHead, "id">): JobState {
  return active === undefined ? record.state : "active";
}

export function infoOf(
  id: string,
  record: JobRecord,
  data: unknown,
  active?: ActiveEntry,
): JobInfo {
  const { waits, parent, version, runAt } = record;
  const process = active && processOf(active.worker);
  return {
    id,
    state: stateOf({ record, active }),
    data,
    priority: record.priority,
    group: record.group,
    attempts: record.attempts + (active === undefined ? 0 : 1),
    attemptsMax: record.attemptsMax,
    addedAt: record.addedAt,
    runAt: version === EXTENDED && runAt === NEVER ? undefined : runAt,
    startedAt: active?.startedAt ?? record.startedAt,
    finishedAt: record.finishedAt,
    worker: active && { id: active.worker, ...(process && { process }) },
    error: record.error,
    result: resultOf(record),
    ...(record.isResultDropped && { isResultDropped: true }),
    ...(waits && { waitingFor: waits.map(({ why, ...wait }) => wait) }),
    ...(parent && { parent: { queue: parent.queue, id: parent.id } }),
  };
}

export function resultOf({ result }: JobRecord): unknown {
  return result === undefined ? undefined : JSON.parse(result);
}

export async function listJobs(
  store: QueueStore,
  state: JobState,
  { limit, after, ...bounds }: ListOptions,
): Promise<ReadPage> {
  const { keys } = store;
  const span = pageSpan(keys, state, keys.index(state), after);
  const page = await readIndex(store, keys, state, { ...bounds, ...span, limit: limit ?? 100 });
  const ids: string[] = [];
  for (let bytes = 0; ids.length < page.entries.length && bytes < PAGE_BYTES_MAX; ) {
    const entry = page.entries[ids.length]!;
    ids.push(store.idOf(entry));
    bytes += parse<Entry>(entry.value).bytes;
  }
  const hasMore = ids.length < page.count;
  const jobs = await readWholeJobs(store, ids, bounds);
  return {
    jobs: jobs.flatMap((job) => (job?.info.state === state ? job : [])),
    next: hasMore ? keys.relative(page.entries[ids.length - 1]!.position) : undefined,
  };
}

/** Returns the part of `whole` that follows the cursor `after`, and the order in which it is listed. */
export function pageSpan(keys: QueueKeys, state: JobState, whole: Span, after: string | undefined) {
  const order = state === "completed" || state === "failed" ? "descending" : "ascending";
  if (after === undefined || after === null) return { ...whole, order } as const;
  const key = keys.prefix + after;
  if (key < whole.start || key >= whole.end) {
    const message = `list: after must be the next of an earlier page of ${state} jobs`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const rest = order === "ascending" ? { start: `${key}\u0000` } : { end: key };
  return { ...whole, ...rest, order } as const;
}

/** Counts the jobs at one revision, so that none is missed or counted twice. */
export async function countJobs(store: QueueStore, options?: CallOptions): Promise<JobCounts> {
  const count = (state: JobState, at?: { readonly revision: number }) =>
    store.read(wholeIndex(store.keys, state), { ...options, ...at, countOnly: true });
  const reads = await Promise.all(states.map((state) => count(state)));
  const revision = Math.max(...reads.map((read) => read.revision));
  const counts = states.map(async (state, at) => {
    const read = reads[at]!.revision === revision ? reads[at]! : await count(state, { revision });
    return [state, read.count] as const;
  });
  return Object.fromEntries(await Promise.all(counts)) as JobCounts;
}

/** Waits until a job has finished, and returns its result. */
export async function awaitResult(
  store: QueueStore,
  id: string,
  options: CallOptions,
): Promise<unknown> {
  const what = `job ${JSON.stringify(id)} did not finish`;
  const bounds = new WaitBounds(store.clock, options, what, scopeOf(store.client));
  try {
    const record = await finishedRecord(store, id, bounds.signal);
    if (record?.isResultDropped) {
      const message = `job ${JSON.stringify(id)} has completed, but the store was too full for its result`;
      throw new EngineError("DISK_FULL", message);
    }
    if (record?.state === "completed") return resultOf(record);
    if (record !== undefined) throw new JobFailedError(id, record.error);
    throw noSuchJob(store, id);
  } finally {
    bounds.release();
  }
}

export function noSuchJob({ name }: QueueStore, id: string): EngineError {
  const why = "it was never added, was canceled, or has been removed";
  const message = `queue ${JSON.stringify(name)} has no job ${JSON.stringify(id)}; ${why}`;
  return new EngineError("KEY_NOT_FOUND", message);
}

/** Resolves to `undefined` if the job does not exist or is removed. */
async function finishedRecord(
  store: QueueStore,
  id: string,
  signal: AbortSignal,
): Promise<JobRecord | undefined> {
  const key = store.keys.job(id);
  const isOpen = (record?: JobRecord) => record?.state === "waiting" || record?.state === "delayed";
  for (;;) {
    const { entries, revision } = await store.read(key, { signal });
    const stored = entries[0] && parseRecord(entries[0].value);
    if (!isOpen(stored)) return stored;
    try {
      for await (const { events } of store.client.watch(key, {
        fromRevision: revision + 1,
        signal,
      })) {
        for (const event of events) {
          const record = event.kind === "put" ? parseRecord(event.record.value) : undefined;
          if (!isOpen(record)) return record;
        }
      }
      throw new EngineError("CLOSED", "the client was closed before the job finished");
    } catch (error) {
      if (!isEngineError(error, "COMPACTED")) throw error;
    }
  }
}
