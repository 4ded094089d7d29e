import { sortable } from "../../../jobs/core/sortable.ts";
import type { StoredJob } from "./stored-job.ts";

/** Returns the key of log line `line`, given the prefix of the job's extra keys. */
export function logKey(extra: string, line: number): string {
  return `${extra}log/${sortable(line)}`;
}

/** Appends a line, and returns the number of lines that the job then has. */
export function addLog(job: StoredJob, text: string, keep: number | undefined): number {
  const [from, to] = job.required("addLog").record.logs ?? [0, 0];
  job.draft.putText(logKey(job.ensureExtra(), to), text);
  job.update({ logs: [from, to + 1] });
  return keep ? trimLogs(job, keep) : to + 1 - from;
}

/** Deletes all but the last `keep` lines, and returns the number that remain. */
export function trimLogs(job: StoredJob, keep: number): number {
  const [from, to] = job.record.logs ?? [0, 0];
  const first = Math.min(to, Math.max(from, to - Math.ceil(keep)));
  if (first > from) {
    const extra = job.ensureExtra();
    job.draft.deleteRange(logKey(extra, from), logKey(extra, first));
    job.update({ logs: [first, to] });
  }
  return to - first;
}
