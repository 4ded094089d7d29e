import type { LeaseDeadline } from "../../../wire/codec/kv-command.ts";
import { type KeyRange, lowestByte } from "../prefix-range.ts";
import { type KvRecord, valueBytes } from "../records/record.ts";
import type { RecordReader } from "../records/record-reader.ts";
import { type Lease, OWN_LEASE_IDS_FROM } from "./lease.ts";
import { LeaseTable, type LeaseView } from "./lease-table.ts";

/** What one search may spend on large ranges, in small keys: a few milliseconds of work. */
export const OVERDUE_SEARCH_KEYS = 8_192;
/** A range up to this size is always examined in full, and is not worth remembering. */
const smallRangeKeys = 64;
/** The keys that one overdue key can make a later search examine again. */
const segmentKeys = 1_024;
/** A search lists a backlog up to this size, and leaves a large range once it has found as many. */
const leasesMax = 512;

export interface OverdueQuery {
  /** Whether to search for `expiresAt` deadlines, instead of those in cluster time. */
  readonly wallClock: boolean;
  readonly nowMs: number;
  /** @defaultValue `OVERDUE_SEARCH_KEYS` */
  readonly keysMax?: number;
  /** Ends the search at an overdue lease that the caller would have to wait for anyway. */
  readonly stopsAt?: (id: number) => boolean;
}

export interface Overdue {
  readonly leases: LeaseDeadline[];
  /** False if there may be more. Remove `leases`, and search again to get further. */
  readonly isComplete: boolean;
}

/** The live state, or a view of it. A search of a view gives up at a large range. */
interface OverdueSource {
  readonly records: RecordReader;
  readonly leases: LeaseTable | LeaseView;
}

/** Finds the leases of the keys in `ranges` that are still stored although they are due. */
export function overdueKeys(
  source: OverdueSource,
  ranges: Iterable<KeyRange>,
  query: OverdueQuery,
): Overdue {
  const search = new OverdueSearch(source, query);
  let isComplete = true;
  for (const range of ranges) {
    isComplete = search.examine(range) && isComplete;
    if (search.isStopped) break;
  }
  return { leases: [...search.found.values()], isComplete };
}

class OverdueSearch {
  readonly found = new Map<number, LeaseDeadline>();
  isStopped = false;
  readonly #source: OverdueSource;
  readonly #query: OverdueQuery;
  #keysLeft: number;

  constructor(source: OverdueSource, query: OverdueQuery) {
    this.#source = source;
    this.#query = query;
    this.#keysLeft = query.keysMax ?? OVERDUE_SEARCH_KEYS;
  }

  /** Examines the range or the backlog, whichever is cheaper. Returns whether it has finished. */
  examine(range: KeyRange): boolean {
    const { records, leases } = this.#source;
    const { wallClock, nowMs } = this.#query;
    const keys = range.to === range.from + lowestByte ? 1 : records.count(range);
    if (keys <= smallRangeKeys) {
      records.walk(range, (_, record) => this.#add(this.#leaseOf(record)));
      return !this.isStopped;
    }
    if (!(leases instanceof LeaseTable)) return false;
    const deadlines = leases.deadlinesOn(wallClock);
    let rest = deadlines.bounds.firstDue(range, nowMs);
    if (rest !== undefined && deadlines.dueCount(nowMs) <= Math.min(keys, leasesMax)) {
      const backlog = [...deadlines.due(nowMs)];
      return backlog.every((lease) => !leases.keys.hasIn(lease.id, range) || this.#add(lease));
    }
    while (rest !== undefined && !this.#isSpent) {
      const { to, earliestMs } = this.#examineSegment(rest);
      deadlines.bounds.set({ from: rest.from, to }, earliestMs);
      rest = deadlines.bounds.firstDue({ from: to, to: range.to }, nowMs);
    }
    return rest === undefined;
  }

  get #isSpent(): boolean {
    return this.isStopped || this.#keysLeft <= 0 || this.found.size >= leasesMax;
  }

  /** Examines the first keys of a range. Returns where they end, and their earliest deadline. */
  #examineSegment(range: KeyRange): { readonly to: string; readonly earliestMs: number } {
    const segment = { to: range.to, earliestMs: Number.POSITIVE_INFINITY };
    let keys = 0;
    this.#source.records.walk(range, (key, record) => {
      const lease = this.#leaseOf(record);
      if (keys++ === segmentKeys || this.#isSpent || !this.#add(lease)) {
        segment.to = key;
        return false;
      }
      if (lease !== undefined) segment.earliestMs = Math.min(segment.earliestMs, lease.deadlineMs);
      // Long keys and values take more pages. A large value is outside the pages, and is not read.
      const bytes = key.length + Math.min(valueBytes(record), 1024);
      this.#keysLeft -= (record.lease === 0 ? 1 : 2) + (bytes >>> 8);
      return true;
    });
    return segment;
  }

  /** Returns a record's lease, if its deadline is on the clock of the query. */
  #leaseOf({ lease: id }: KvRecord): Lease | undefined {
    const { wallClock } = this.#query;
    if (id < (wallClock ? OWN_LEASE_IDS_FROM : 1)) return undefined;
    const lease = this.#source.leases.get?.(id);
    return (lease?.wallClock === true) === wallClock ? lease : undefined;
  }

  /** Notes a lease if it is due. Returns whether the search continues. */
  #add(lease: LeaseDeadline | undefined): boolean {
    if (lease === undefined || lease.deadlineMs > this.#query.nowMs) return true;
    const { id, deadlineMs } = lease;
    this.found.set(id, { id, deadlineMs });
    this.isStopped = this.#query.stopsAt?.(id) === true;
    return !this.isStopped;
  }
}
