import type { ListOptions } from "../../api/job-types.ts";
import { isMarkedBackoff } from "../../core/delay-mark.ts";
import { kindOf } from "./failure-kind.ts";
import type { JobSource, Matches, ScannedJob, SourceEntry } from "./job-source.ts";

/** A scan reads this many records by default. */
export const RECORDS_MAX = 2_000;
/** For each record that it may read, a scan may pass over this many keys, and read this many bytes. */
const perRecord = { keys: 10, bytes: 16 * 1024 };
const pageKeys = 500;

interface Scan {
  readonly state: "delayed" | "failed";
  /** Which of the delayed jobs are visited. */
  readonly only: "backoff" | "planned";
  readonly after?: string | undefined;
  readonly recordsMax: number;
}

interface ScanEnd {
  /** The number of jobs that the scan has passed, and that come after them. */
  readonly scanned: number;
  readonly left: number;
  readonly next: string | undefined;
}

/** Visits the jobs of a state in the order of `list`, until a limit is reached or `visit` returns false. */
export async function scanRecords(
  source: JobSource<never>,
  { state, only, after, recordsMax }: Scan,
  visit: (job: ScannedJob, entry: SourceEntry) => boolean,
): Promise<ScanEnd> {
  const fits = (isBackoff: boolean | undefined) =>
    state === "failed" || isBackoff !== (only === "planned");
  let [scanned, records, bytes] = [0, 0, 0];
  for (let cursor = after; ;) {
    const { entries, count } = await source.page(state, cursor, pageKeys);
    const endAfter = (passed: number): ScanEnd => ({
      scanned: scanned + passed,
      left: count - passed,
      next: passed < count ? entries[passed - 1]!.cursor : undefined,
    });
    const wanted = entries.filter((entry) => fits(isMarkedBackoff(entry.cursor)));
    while (wanted.length > 0) {
      const part = wanted.splice(0, Math.min(source.recordsPerRead, recordsMax - records));
      for (const [at, job] of (await source.records(part.map(({ id }) => id))).entries()) {
        records += 1;
        bytes += job?.bytes ?? 0;
        const isDone = job?.state === state && fits(job.isBackingOff) && !visit(job, part[at]!);
        if (isDone || records >= recordsMax || bytes >= recordsMax * perRecord.bytes)
          return endAfter(entries.indexOf(part[at]!) + 1);
      }
    }
    const end = endAfter(entries.length);
    if (end.next === undefined || end.scanned >= recordsMax * perRecord.keys) return end;
    ({ scanned, next: cursor } = end);
  }
}

/** Finds the jobs for a page of `list` with `only` or `failure`. */
export async function selectJobs(
  source: JobSource<never>,
  state: Scan["state"],
  { only, failure, group, after, limit }: ListOptions,
): Promise<Matches> {
  const entries: SourceEntry[] = [];
  const scan = {
    state,
    only: only ?? "backoff",
    after: after ?? undefined,
    recordsMax: RECORDS_MAX,
  };
  const { next } = await scanRecords(source, scan, (job, entry) => {
    const hasFailure = !failure || job.failures.some(({ error }) => kindOf(error).key === failure);
    if (hasFailure && (!group || job.group === group)) entries.push(entry);
    return entries.length < (limit ?? 100);
  });
  return { entries, next };
}
