/*
 * A job with a deadline has an entry under `due/deadline/` until it finishes (rule: deadline-holder). An
 * older release finishes a job without deleting that entry, which is then dropped at its time.
 */
import { EngineError } from "../../base/errors.ts";
import { dueKey, putDue } from "./due-keys.ts";
import type { JobRecord } from "./job-record.ts";
import { knowsDeadlines } from "./older-workers.ts";
import type { QueueChange } from "./queue-change.ts";

/** Makes a worker check the job at `time`. */
export function watchDeadline(
  { store, draft }: QueueChange,
  id: string,
  { deadline, bytes }: JobRecord,
  time = deadline,
): void {
  if (time !== undefined)
    putDue(draft, store.keys, "deadline", { time, name: id, value: { id, bytes } });
}

export function forgetDeadline({ store, draft }: QueueChange, id: string, record: JobRecord): void {
  const { deadline: time } = record;
  if (time !== undefined) draft.delete(dueKey(store.keys, "deadline", { time, name: id }));
}

/** Returns the deadline that a job has after a retry. One that has passed would fail it again at once. */
export function deadlineAfterRetry({ store }: QueueChange, record: JobRecord): number | undefined {
  return (record.deadline ?? 0) > store.now() ? record.deadline : undefined;
}

/** @throws EngineError `VERSION_MISMATCH` if the queue has workers, and all would ignore a deadline */
export async function checkDeadlineSupport({ store }: QueueChange): Promise<void> {
  const { entries } = await store.read({ prefix: store.keys.workers });
  if (entries.length === 0 || entries.some(({ value }) => knowsDeadlines(value))) return;
  const what = `all workers of queue ${JSON.stringify(store.name)} are older than 0.6.0, and would ignore the deadline`;
  throw new EngineError("VERSION_MISMATCH", `add: ${what}; upgrade one of them first`);
}
