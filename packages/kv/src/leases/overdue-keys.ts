import type { LeaseDeadline } from "@d-engine/codec";
import type { KeyRange } from "../prefix-range.js";
import type { KvRecord } from "../records/record.js";
import type { RecordReader } from "../records/record-reader.js";
import { type Lease, OWN_LEASE_IDS_FROM } from "./lease.js";
import type { LeaseTable } from "./lease-table.js";

/** Maximum number of keys or deadlines to examine for one range: about a millisecond of work. */
const examinedMax = 2_048;

export interface OverdueSource {
  readonly records: RecordReader;
  readonly leaseOf: (id: number) => Lease | undefined;
  /** Omitted while a command is partly applied, when the table is ahead of the records. */
  readonly table: LeaseTable | undefined;
}

/**
 * Finds the keys in `ranges` that are still stored although their wall-clock deadline has passed.
 * Returns `undefined` if a range and the backlog of such keys are both too large to examine.
 */
export function overdueKeys(
  source: OverdueSource,
  ranges: Iterable<KeyRange>,
  wallMs: number,
): LeaseDeadline[] | undefined {
  const found = new Map<number, LeaseDeadline>();
  const visit = (_key: string, record: KvRecord): boolean => {
    const lease = record.lease < OWN_LEASE_IDS_FROM ? undefined : source.leaseOf(record.lease);
    if (lease?.wallClock && lease.deadlineMs <= wallMs) {
      found.set(lease.id, { id: lease.id, deadlineMs: lease.deadlineMs });
    }
    return true;
  };
  let backlog: Backlog | undefined;
  for (const range of ranges) {
    const keys = source.records.count(range);
    if (keys > 1) backlog ??= backlogOf(source, wallMs);
    if (backlog?.isComplete && backlog.keys.length < keys) {
      for (const [key, due] of backlog.keys) {
        if (key >= range.from && key < range.to) found.set(due.id, due);
      }
    } else if (keys <= examinedMax) source.records.walk(range, visit);
    else return undefined;
  }
  return [...found.values()];
}

interface Backlog {
  readonly keys: readonly (readonly [string, LeaseDeadline])[];
  readonly isComplete: boolean;
}

function backlogOf({ table }: OverdueSource, wallMs: number): Backlog {
  const keys: [string, LeaseDeadline][] = [];
  if (table === undefined) return { keys, isComplete: false };
  for (const due of table.dueByWallClock(wallMs)) {
    if (keys.length === examinedMax) return { keys, isComplete: false };
    keys.push([table.keysOf(due.id)[0]!, due]);
  }
  return { keys, isComplete: true };
}
