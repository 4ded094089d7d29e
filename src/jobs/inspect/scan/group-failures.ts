import type { FailureGroup, FailureReport } from "../../api/failure-types.ts";
import { type Failure, kindOf } from "./failure-kind.ts";
import type { JobSource } from "./job-source.ts";
import { RECORDS_MAX, scanRecords } from "./scan-records.ts";

/** Each group holds an error with its stack, so beyond `counted` only the keys are kept. */
const groupsMax = { reported: 100, counted: 5_000 };

type Tally = { -readonly [Field in keyof FailureGroup]: FailureGroup[Field] };

/** Groups up to `limit` failed jobs, and as many that back off. */
export async function groupFailures(
  source: JobSource<never>,
  limit: number | undefined,
): Promise<FailureReport> {
  const groups = new Map<string, Tally>();
  const keys = new Set<string>();
  const note = (id: string, { error, firstAt, lastAt }: Failure, as: "failed" | "backingOff") => {
    const kind = kindOf(error);
    const example = { id, error };
    if (!groups.has(kind.key) && groups.size < groupsMax.counted)
      groups.set(kind.key, { ...kind, failed: 0, backingOff: 0, firstAt, lastAt, example });
    keys.add(kind.key);
    const group = groups.get(kind.key);
    if (group === undefined) return;
    group[as] += 1;
    group.firstAt = Math.min(group.firstAt, firstAt);
    if (lastAt > group.lastAt) Object.assign(group, { lastAt, example });
  };
  // A job that fails again meanwhile comes up twice.
  const seen = new Set<string>();
  let [scanned, left] = [0, 0];
  for (const state of ["delayed", "failed"] as const) {
    const scan = { state, only: "backoff", recordsMax: limit ?? RECORDS_MAX } as const;
    const end = await scanRecords(source, scan, ({ failures }, { id }) => {
      for (const failure of seen.has(id) ? [] : failures)
        note(id, failure, state === "failed" ? state : "backingOff");
      seen.add(id);
      return true;
    });
    scanned += end.scanned;
    left += end.left;
  }
  const largest = [...groups.values()]
    .sort((a, b) => b.failed + b.backingOff - a.failed - a.backingOff || (a.key < b.key ? -1 : 1))
    .slice(0, groupsMax.reported);
  const omittedGroups = keys.size - largest.length;
  return { groups: largest, omittedGroups, scanned, total: scanned + left, isComplete: left === 0 };
}
