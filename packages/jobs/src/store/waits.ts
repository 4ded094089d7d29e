import { EngineError } from "@d-engine/core";
import { type ClaimedJob, EXTENDED, NEVER, type StoredJob } from "./job-record.js";
import type { OpenWait } from "./outcome.js";
import type { QueueChange } from "./queue-change.js";

/** The most steps of a job, and the most signals that it can be sent. */
export const STEPS_MAX = 1_000;

/** The JSON of a step's or a child's result, or of a signal. With its envelope it fits in a default value. */
export const RESULT_BYTES_MAX = 1_000_000;

/** The value of a step's key. */
export interface StoredStep {
  /** When a step or signal got its result, or a wait for a signal timed out. */
  readonly at?: number;
  readonly result?: unknown;
  /** The deadline of a wait that the handler has reached. */
  readonly until?: number;
  /** A time at which a signal had not come. It counts as later, whatever the clock of its sender says. */
  readonly openAt?: number;
  /** When the handler reached the step. Only operators read it. */
  readonly since?: number | undefined;
  /** The number of children, and their queue. */
  readonly count?: number;
  readonly queue?: string;
}

/** Returns a `StoredStep` as JSON. `result` is JSON already. */
export function finishedStep(
  since: number | undefined,
  at: number,
  result: string | undefined,
): string {
  const times = since === undefined ? `"at":${at}` : `"since":${since},"at":${at}`;
  return result === undefined ? `{${times}}` : `{${times},"result":${result}}`;
}

/** Makes a job ready if it is delayed by this wait. */
export function endWait(change: QueueChange, job: StoredJob, kind: string, name: string): void {
  if (job.record.waits?.some((wait) => wait.kind === kind && wait.name === name))
    change.promote(job);
}

/**
 * Ends an attempt that has reached `waits`. The job is delayed, unless one of them has ended since the
 * handler looked: whatever ends a wait later also sees the delayed job (rule: wait-meets-signal).
 */
export async function park(
  change: QueueChange,
  { id, claim, ...job }: ClaimedJob,
  waits: readonly OpenWait[],
): Promise<void> {
  const { store, draft } = change;
  const record = await change.extend({ id, claim, ...job });
  const ended = waits.map(async ({ kind, name, since, until }) => {
    if (kind === "children") {
      const open = { prefix: store.keys.children(record.brood!, name) };
      const { count } = await store.read(open, { countOnly: true });
      if (count > 0) draft.require({ key: open, count: { greater: 0 } });
      return count === 0;
    }
    const key = store.keys.step(id, `${kind}/${name}`);
    const stored = await change.value<StoredStep>(key);
    if (stored === undefined) draft.put(key, JSON.stringify({ since, until }));
    return stored?.at !== undefined;
  });
  const isOver = (await Promise.all(ended)).includes(true);
  change.end({ id, claim, record }, isOver ? { kind: "released" } : { kind: "parked", waits });
}

/** Stores a signal for an unfinished job. Returns false if the job can no longer get it. */
export async function sendSignal(
  change: QueueChange,
  id: string,
  { name, json }: { readonly name: string; readonly json: string },
): Promise<boolean> {
  const { store, draft } = change;
  const key = store.keys.step(id, `signal/${name}`);
  const [job, stored] = await Promise.all([change.load(id), change.value<StoredStep>(key)]);
  if (job === undefined || job.record.finishedAt !== undefined) return false;
  const { record, claim } = job;
  if (claim?.entry.isCanceled || stored?.at !== undefined) return false;
  if ((stored?.until ?? NEVER) < store.now()) return false;
  if (claim !== undefined && claim.entry.knows === undefined) {
    const message = `send: a worker of 0.3.0 is running job ${JSON.stringify(id)}, and cannot wait for signals; upgrade it`;
    throw new EngineError("VERSION_MISMATCH", message);
  }
  if (stored === undefined) await checkSignalCount(change, id);
  change.mayEvict = true;
  const at = Math.max(store.now(), (stored?.openAt ?? 0) + 1);
  draft.put(key, finishedStep(stored?.since, at, json));
  if (record.version === EXTENDED) endWait(change, job, "signal", name);
  else {
    await change.extend(job);
    // The worker would otherwise end the attempt with the record that it has claimed.
    if (claim !== undefined) draft.put(store.keys.active(id), JSON.stringify(claim.entry));
  }
  return true;
}

async function checkSignalCount({ store }: QueueChange, id: string): Promise<void> {
  const { count } = await store.read(
    { prefix: store.keys.step(id, "signal/") },
    { countOnly: true },
  );
  if (count < STEPS_MAX) return;
  const message = `send: job ${JSON.stringify(id)} has ${count} signals, which is the limit; send only those that it waits for`;
  throw new EngineError("INVALID_REQUEST", message);
}

/** Starts a delayed job now, and cuts its sleeps short. Returns false if it waits for anything else. */
export async function runNow(change: QueueChange, job: StoredJob): Promise<boolean> {
  const { store, draft } = change;
  const { state, waits } = job.record;
  const sleeps = waits?.filter(({ kind }) => kind === "sleep");
  if (state !== "delayed" || sleeps?.length === 0) return false;
  for (const { name } of sleeps ?? []) {
    const key = store.keys.step(job.id, `sleep/${name}`);
    const stored = await change.value<StoredStep>(key);
    draft.put(key, finishedStep(stored?.since, store.now(), undefined));
  }
  change.promote(job);
  return true;
}
