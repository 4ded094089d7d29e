import { EngineError } from "../../base/errors.ts";
import type { WorkerCard } from "../core/presence.ts";
import type { QueueReader } from "./draft.ts";
import { parse, type StoredJob } from "./job-record.ts";

/**
 * Whether the value of a worker's key is that of 0.4.0, which runs jobs with steps but ignores their
 * journals. Workers of 0.3.0 have an empty value, and do not see such jobs.
 */
export function ignoresJournals(card: Uint8Array): boolean {
  return card.length > 0 && !parse<WorkerCard>(card).readsJournals;
}

/** Whether the value of a worker's key is that of 0.4.0 or 0.5.0, which cannot run a job with `undo`. */
export function lacksUndo(card: Uint8Array): boolean {
  return card.length > 0 && !parse<WorkerCard>(card).undoes;
}

/** Whether the value of a worker's key is that of 0.6.0 or later, which also knows schedules and group rates. */
export function knowsDeadlines(card: Uint8Array): boolean {
  return card.length > 0 && !lacksUndo(card);
}

/** Whether a worker that ignores journals could run the job. */
export async function hasOlderWorkers(store: QueueReader, { claim }: StoredJob): Promise<boolean> {
  if (claim !== undefined && claim.entry.knows === undefined) return true;
  const { entries } = await store.read({ prefix: store.keys.workers });
  return entries.some(({ value }) => ignoresJournals(value));
}

/** @throws EngineError `VERSION_MISMATCH` if a worker that does not support `call` could run the job */
export async function refuseOlderWorkers(
  store: QueueReader,
  job: StoredJob,
  call: string,
): Promise<void> {
  if (!(await hasOlderWorkers(store, job))) return;
  const what = `queue ${JSON.stringify(store.name)} has a worker older than 0.5.0, which does not support this call`;
  throw new EngineError("VERSION_MISMATCH", `${call}: ${what}; upgrade or stop that worker`);
}
