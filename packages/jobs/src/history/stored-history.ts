/*
 * The last hour of a queue, under the queue's prefix. Both kinds of queue use this format:
 *
 *   history/0 … history/6   ten minutes each, as JSON: `{ "MINUTE": ROW }`, where MINUTE counts from 1970
 *
 * The keys form a ring instead of having a TTL, because a lease makes an idle leader log the time (rule:
 * time-entries). All workers add to the same keys, so their number does not matter. A key is small,
 * because the store's history keeps each of its versions.
 */
import type { EngineClient, KeyRange, KeySelection } from "@d-engine/client";
import { parse, textOf } from "../store/job-record.js";

export const HISTORY = "history/";
export const MINUTE_MS = 60_000;
export const MINUTES = 60;

const minutesPerKey = 10;
const keyCount = MINUTES / minutesPerKey + 1;

/** A queue of either kind. */
export interface HistorySource {
  readonly client: EngineClient;
  /** The queue's key prefix. */
  readonly prefix: string;
  /** The index keys of all waiting jobs. */
  readonly waiting: KeySelection;
  /** Decodes one of those keys. */
  readonly placeOf: (key: string, value: Uint8Array) => Place;
}

/** The place of a waiting job in its index. */
export interface Place {
  /** When the job began to wait, if that is known. */
  readonly since: number | undefined;
  /** Names a range of the index in which jobs are sorted by age, such as one priority. */
  readonly lane: string;
  readonly isNewestFirst?: boolean;
}

/** The figures of one minute. */
export interface Tally {
  completed: number;
  failed: number;
  started: number;
  /** The sum of the waiting times of the jobs that started. */
  waitedMs: number;
  /** The jobs that were waiting at the end of the minute, and have started since. */
  backlog: number;
  /** The number of waiting jobs that a worker counted in the last seconds of the minute. */
  sample: number | undefined;
}

/** The fields of a `Tally`, in order. */
type Row = [number, number, number, number, number, number?];

export function minuteOf(ms: number): number {
  return Math.floor(ms / MINUTE_MS);
}

/** Tallies by their minute. */
export class Tallies extends Map<number, Tally> {
  /** Decodes the keys under `history/`. */
  static from({ entries }: KeyRange): Tallies {
    const tallies = new Tallies();
    for (const { value } of entries) {
      for (const [minute, row] of Object.entries(parse<Record<string, Row>>(value))) {
        const [completed, failed, started, waitedMs, backlog, sample] = row;
        tallies.set(Number(minute), { completed, failed, started, waitedMs, backlog, sample });
      }
    }
    return tallies;
  }

  /** Returns the tally of a minute, after creating it if necessary. */
  at(minute: number): Tally {
    let tally = this.get(minute);
    if (tally === undefined) {
      tally = { completed: 0, failed: 0, started: 0, waitedMs: 0, backlog: 0, sample: undefined };
      this.set(minute, tally);
    }
    return tally;
  }

  add(others: Tallies): void {
    for (const [minute, other] of others) {
      const tally = this.at(minute);
      for (const field of ["completed", "failed", "started", "waitedMs", "backlog"] as const)
        tally[field] += other[field];
      tally.sample = other.sample ?? tally.sample;
    }
  }

  /** Drops the minutes that are not among the 60 which end with `last`. */
  keepHourUpTo(last: number): void {
    for (const minute of this.keys())
      if (minute <= last - MINUTES || minute > last) this.delete(minute);
  }
}

/** A key to write, unless it has changed since `modRevision`. */
export interface HistoryWrite {
  readonly key: string;
  readonly value: string;
  readonly modRevision: number;
}

/** Returns the writes that add the tallies of at most one hour to the `stored` keys. */
export function writesToAdd(prefix: string, stored: KeyRange, added: Tallies): HistoryWrite[] {
  const sums = Tallies.from(stored);
  sums.add(added);
  const blockOf = (minute: number) => Math.floor(minute / minutesPerKey);
  return [...new Set([...added.keys()].map(blockOf))].map((block) => {
    const key = `${prefix}${HISTORY}${block % keyCount}`;
    const rows = [...sums].filter(([minute]) => blockOf(minute) === block);
    const value = JSON.stringify(Object.fromEntries(rows.map(([at, one]) => [at, rowOf(one)])));
    const modRevision = stored.entries.find((one) => textOf(one.key) === key)?.modRevision ?? 0;
    return { key, value, modRevision };
  });
}

function rowOf({ completed, failed, started, waitedMs, backlog, sample }: Tally): Row {
  const row: Row = [completed, failed, started, waitedMs, backlog];
  if (sample !== undefined) row.push(sample);
  return row;
}
