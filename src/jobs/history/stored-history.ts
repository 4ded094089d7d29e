/*
 * The last hour of a queue, under the queue's prefix. Both kinds of queue use this format:
 *
 *   history/0 … history/6   ten minutes each, as JSON: `{ "MINUTE": ROW }`, where MINUTE counts from 1970
 *   history/7               the totals, as `{ "NAME": ROW }`; see stored-totals.ts
 *   history/8               `{ "retried": [MINUTE, COUNT, …] }`, from that minute backward
 *
 * A worker of 0.4.0 drops the columns that it does not know, so newer figures have keys of their own. It
 * ignores their rows, provided that each is an array, and deletes them with the queue. Backups recognize
 * these keys by their single digit.
 *
 * The keys form a ring instead of having a TTL, because a lease makes an idle leader log the time (rule:
 * time-entries). All workers add to the same keys, so their number does not matter. A key is small,
 * because the store's history keeps each of its versions.
 */
import { textOf } from "../../base/text.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import type { KeyRange } from "../../client/api/kv/range.ts";
import { countsIn } from "../../coordination/internal/durations.ts";
import { parse } from "../store/job-record.ts";

export const HISTORY = "history/";
export const TOTALS = `${HISTORY}7`;
const RETRIED = `${HISTORY}8`;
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
  /** The failed attempts of jobs and steps that were not their last. */
  retried: number;
  started: number;
  /** The sum of the waiting times of the jobs that started. */
  waitedMs: number;
  /** The jobs that were waiting at the end of the minute, and have started since. */
  backlog: number;
  /** The number of waiting jobs that a worker counted in the last seconds of the minute. */
  sample: number | undefined;
}

/** The fields of a `Tally` in order, without `retried`. */
type Row = [number, number, number, number, number, number?];

export function minuteOf(ms: number): number {
  return Math.floor(ms / MINUTE_MS);
}

/** Tallies by their minute. */
export class Tallies extends Map<number, Tally> {
  /** Decodes the keys under `history/`. */
  static from({ entries }: KeyRange): Tallies {
    const tallies = new Tallies();
    for (const { key, value } of entries) {
      if (textOf(key).endsWith(TOTALS)) continue;
      const rows = parse<Readonly<Record<string, unknown>>>(value);
      for (const [minute, row] of Object.entries(rows)) {
        if (!/^\d+$/.test(minute)) continue;
        const [completed = 0, failed = 0, started = 0, waitedMs = 0, backlog = 0, sample] =
          countsIn(row);
        Object.assign(tallies.at(Number(minute)), {
          completed,
          failed,
          started,
          waitedMs,
          backlog,
          sample,
        });
      }
      const { retried } = rows;
      const [last = 0, ...counts] = countsIn(retried);
      for (const [ago, count] of counts.entries())
        if (count > 0) tallies.at(last - ago).retried = count;
    }
    return tallies;
  }

  /** Returns the tally of a minute, after creating it if necessary. */
  at(minute: number): Tally {
    let tally = this.get(minute);
    if (tally === undefined) {
      tally = {
        completed: 0,
        failed: 0,
        retried: 0,
        started: 0,
        waitedMs: 0,
        backlog: 0,
        sample: undefined,
      };
      this.set(minute, tally);
    }
    return tally;
  }

  add(others: Tallies): void {
    for (const [minute, other] of others) {
      const tally = this.at(minute);
      for (const field of [
        "completed",
        "failed",
        "retried",
        "started",
        "waitedMs",
        "backlog",
      ] as const)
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

/** Adds the tallies of at most one hour to the `stored` keys. Returns the new values by relative key. */
export function writesToAdd(stored: KeyRange, added: Tallies): Map<string, string> {
  const sums = Tallies.from(stored);
  sums.add(added);
  const writes = new Map<string, string>();
  const blockOf = (minute: number) => Math.floor(minute / minutesPerKey);
  for (const block of new Set([...added.keys()].map(blockOf))) {
    const rows = [...sums].filter(([minute]) => blockOf(minute) === block);
    const value = JSON.stringify(Object.fromEntries(rows.map(([at, one]) => [at, rowOf(one)])));
    writes.set(`${HISTORY}${block % keyCount}`, value);
  }
  if ([...added.values()].some(({ retried }) => retried > 0)) {
    // The clock of another worker may be in the next minute already.
    const last = Math.max(...added.keys()) + 1;
    const counts = Array.from(
      { length: MINUTES + 1 },
      (_, ago) => sums.get(last - ago)?.retried ?? 0,
    );
    while (counts.at(-1) === 0) counts.pop();
    writes.set(RETRIED, JSON.stringify({ retried: [last, ...counts] }));
  }
  return writes;
}

function rowOf({ completed, failed, started, waitedMs, backlog, sample }: Tally): Row {
  const row: Row = [completed, failed, started, waitedMs, backlog];
  if (sample !== undefined) row.push(sample);
  return row;
}
