import { EngineError, isEngineError } from "../../base/errors.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import { WaitBounds } from "../../coordination/internal/waiting.ts";
import { processOf } from "../../coordination/ownership/process-label.ts";
import { scopeOf } from "../../coordination/recipe-ports.ts";
import { JobFailedError } from "../api/job-errors.ts";
import type { JobCounts, JobInfo, JobState, ListOptions } from "../api/job-types.ts";
import type { Matches, SourceEntry } from "../inspect/scan/job-source.ts";
import {
  type ActiveEntry,
  type Entry,
  EXTENDED,
  type JobRecord,
  missingPart,
  NEVER,
  parse,
  parseRecord,
} from "./job-record.ts";
import { outlastOutage } from "./outlast-outage.ts";
import type { QueueKeys, Span } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";
import { readIndex, wholeIndex } from "./read-index.ts";
import { isUndoing } from "./undoing.ts";

const states = ["waiting", "delayed", "active", "completed", "failed"] as const;
/** A page ends after this much data. */
export const PAGE_BYTES_MAX = 2 * 1024 * 1024;
const unsizedJobsPerRead = 8;

/** A job without its data. */
export interface JobHead {
  readonly id: string;
  readonly record: JobRecord;
  readonly recordBytes: number;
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
    record && {
      id,
      record: parseRecord(record),
      recordBytes: record.length,
      active: active && parse<ActiveEntry>(active),
    }
  );
}

export function stateOf({ record, active }: Pick<JobHead, "record" | "active">): JobState {
  return active === undefined ? record.state : "active";
}

export function infoOf(
  id: string,
  record: JobRecord,
  data: unknown,
  active?: ActiveEntry,
): JobInfo {
  const { waits, parent, version, runAt, undo, deadline, schedule } = record;
  const process = active && processOf(active.worker);
  return {
    id,
    state: stateOf({ record, active }),
    data,
    priority: record.priority,
    group: record.group,
    attempts: record.attempts + (active === undefined || isUndoing(record) ? 0 : 1),
    attemptsMax: record.attemptsMax,
    addedAt: record.addedAt,
    runAt: version === EXTENDED && runAt === NEVER ? undefined : runAt,
    startedAt: active?.startedAt ?? record.startedAt,
    finishedAt: record.finishedAt,
    worker: active && { id: active.worker, ...(process && { process }) },
    error: record.error,
    result: resultOf(record),
    ...(record.isResultDropped && { isResultDropped: true }),
    ...(waits && { waitingFor: waits.map(({ why, failedAt, isJoined, ...wait }) => wait) }),
    ...(deadline !== undefined && { deadline }),
    ...(schedule && { schedule }),
    ...(parent && { parent: { queue: parent.queue, id: parent.id } }),
    ...(undo &&
      undo.state !== "declared" && {
        undo: { state: undo.state, failures: undo.failures ?? 0, error: undo.error },
      }),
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
  const { entries, count } = await readEntries(store, state, after, {
    ...bounds,
    limit: limit ?? 100,
  });
  const next = entries.length < count ? entries.at(-1)!.cursor : undefined;
  return await loadPage(store, state, { entries, next }, bounds);
}

/** Reads the index of a state from a cursor on. `count` ignores the limit. */
export async function readEntries(
  store: QueueStore,
  state: JobState,
  after: string | undefined,
  options: CallOptions & { readonly limit: number },
): Promise<{ entries: SourceEntry[]; count: number }> {
  const { keys } = store;
  const span = pageSpan(keys, state, keys.index(state), after);
  const page = await readIndex(store, keys, state, { ...options, ...span });
  const entries = page.entries.map((entry) => {
    const { id, bytes } = parse<Entry>(entry.value);
    return { id: id || store.idOf(entry), bytes, cursor: keys.relative(entry.position) };
  });
  return { entries, count: page.count };
}

/** Reads as many of the jobs as fit on a page. With a state, it leaves out those that have left it. */
export async function loadPage(
  store: QueueStore,
  state: JobState | undefined,
  { entries, next }: Matches,
  bounds: CallOptions,
): Promise<ReadPage> {
  const jobs: ReadJob[] = [];
  let [taken, bytes] = [0, 0];
  while (taken < entries.length && bytes < PAGE_BYTES_MAX) {
    // Only the index of a state knows the size of a result.
    const end = Math.min(
      entries.length,
      state === undefined ? taken + unsizedJobsPerRead : Infinity,
    );
    const ids: string[] = [];
    for (; taken < end && bytes < PAGE_BYTES_MAX; taken++) {
      ids.push(entries[taken]!.id);
      bytes += entries[taken]!.bytes;
    }
    for (const job of await readWholeJobs(store, ids, bounds)) {
      if (state === undefined) bytes += job?.recordBytes ?? 0;
      if (job && job.info.state === (state ?? job.info.state)) jobs.push(job);
    }
  }
  return { jobs, next: taken < entries.length ? entries[taken - 1]!.cursor : next };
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
    const { entries, revision } = await outlastOutage(store.clock, signal, () =>
      store.read(key, { signal }),
    );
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
