/*
 * A job with a deadline has an entry under `due/deadline/` until it finishes (rule: deadline-holder). An
 * entry whose job has gone is dropped at its time.
 */
import { dueKey, putDue } from "./due-keys.ts";
import type { JobRecord } from "./job-record.ts";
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
