/*
 * Finds out how many of the jobs that wait now were already waiting at given times. A small index is
 * read whole. A large one is bisected: the store counts any range of keys at once, and within a lane
 * the jobs of a range are no older than one end and no newer than the other.
 */

import { textOf } from "../../base/text.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import type { KeyRange, RangeOptions } from "../../client/api/kv/range.ts";
import { type HistorySource, MINUTE_MS, type Place } from "./stored-history.ts";

export type ReadRange = (keys: KeySelection, options?: RangeOptions) => Promise<KeyRange>;

interface End extends Place {
  readonly key: string;
}

/** The jobs from `first` to `last`. */
interface Segment {
  readonly first: End;
  readonly last: End;
  readonly count: number;
  /** At least this many jobs of its lane come before `first`. */
  readonly ahead: number;
  /** It is `shuffled` once its lane has turned out not to be sorted, as when many groups take turns. */
  readonly order: "sorted" | "unproven" | "shuffled";
}

const wholeMax = 5_000;
/** The share of all waiting jobs by which a count may be wrong. */
const tolerance = 0.1;
/** Each split takes two reads of one key. */
const splitsMax = 128;
const splitsPerRound = 16;

/** Counts the `count` waiting jobs by whether they began to wait before each of `times`. */
export async function countOlder(
  read: ReadRange,
  source: HistorySource,
  count: number,
  times: readonly number[],
): Promise<(number | undefined)[]> {
  if (count === 0) return times.map(() => 0);
  const whole = count <= wholeMax ? await read(source.waiting, { limit: 2 * wholeMax }) : undefined;
  if (whole === undefined || whole.more) return await bisect(read, source, count, times);
  const ages = whole.entries.map(({ key, value }) => source.placeOf(textOf(key), value).since);
  if (ages.includes(undefined)) return times.map(() => undefined);
  return times.map((time) => sumOf(ages, (since) => Number(since! < time)));
}

async function bisect(
  read: ReadRange,
  source: HistorySource,
  total: number,
  times: readonly number[],
): Promise<(number | undefined)[]> {
  const edge = async (keys: KeySelection, order: "ascending" | "descending") => {
    const { entries, count } = await read(keys, { limit: 1, order });
    const key = entries[0] && textOf(entries[0].key);
    return key === undefined ? key : { key, ...source.placeOf(key, entries[0]!.value), count };
  };
  const split = async (whole: Segment): Promise<Segment[]> => {
    const { first, last } = whole;
    const middle = between(first.key, last.key);
    const [left, right] = await Promise.all([
      edge({ start: first.key, end: middle }, "descending"),
      edge({ start: middle, end: `${last.key}\0` }, "ascending"),
    ]);
    const ahead = right?.lane === first.lane ? whole.ahead + (left?.count ?? 0) : 0;
    // Workers may have taken all jobs of a half meanwhile.
    const halves = [
      left && { ...whole, last: left, count: left.count },
      right && { ...whole, first: right, count: right.count, ahead },
    ];
    return halves.flatMap((half) => (half ? { ...half, order: orderOf(half, total) } : []));
  };
  const [first, last] = await Promise.all([
    edge(source.waiting, "ascending"),
    edge(source.waiting, "descending"),
  ]);
  if (first === undefined || last === undefined) return times.map(() => 0);
  const doubtMax = tolerance * total;
  let segments: Segment[] = [{ first, last, count: first.count, ahead: 0, order: "unproven" }];
  const isUnclear = (time: number) => sumOf(segments, (one) => doubtOf(one, time)) > doubtMax;
  for (let splits = 0; splits < splitsMax;) {
    const unclear = times.filter(isUnclear);
    const open = segments.filter((one) => unclear.some((time) => doubtOf(one, time) > 0));
    const largest = open.filter(canSplit).sort((a, b) => b.count - a.count);
    const chosen = largest
      .filter((one) => one.count > largest[0]!.count / 2)
      .slice(0, Math.min(splitsPerRound, splitsMax - splits));
    if (chosen.length === 0) break;
    splits += chosen.length;
    const halves = await Promise.all(chosen.map(split));
    segments = [...segments.filter((one) => !chosen.includes(one)), ...halves.flat()];
  }
  return times.map((time) =>
    isUnclear(time) ? undefined : Math.round(sumOf(segments, (one) => olderIn(one, time))),
  );
}

function canSplit({ first, last }: Segment): boolean {
  return first.key < last.key && (first.since ?? last.since) !== undefined;
}

/** Returns a key after `low`, and not after `high`. */
function between(low: string, high: string): string {
  let at = 0;
  while (low[at] === high[at]) at++;
  const middle = Math.ceil(((low.charCodeAt(at) || 0) + high.charCodeAt(at)) / 2);
  return high.slice(0, at) + String.fromCharCode(middle);
}

/**
 * A job that is handed back returns to the front of its lane, although it has only begun to wait. So the
 * ends of a segment say little about its middle if it is at the front, or if it is large.
 */
function orderOf({ first, last, count, ahead, order }: Segment, total: number): Segment["order"] {
  if (order === "shuffled") return order;
  if (first.lane !== last.lane || ahead < total / 100) return "unproven";
  const inversionMs = (first.since ?? 0) - (last.since ?? first.since ?? 0);
  // The clocks of producers may differ a little.
  if ((first.isNewestFirst ? -inversionMs : inversionMs) > MINUTE_MS) return "shuffled";
  return count > total / 4 ? "unproven" : "sorted";
}

/** The number of jobs in a segment that may be on either side of `time`. */
function doubtOf({ first, last, count, order }: Segment, time: number): number {
  if (first.since === undefined || last.since === undefined) return count;
  const isOnOneSide = first.since < time === last.since < time;
  return order === "sorted" && isOnOneSide ? 0 : Math.max(0, count - 2);
}

/** Assumes that the jobs between the two ends have arrived at a steady rate. */
function olderIn({ first, last, count }: Segment, time: number): number {
  if (first.since === undefined || last.since === undefined) return 0;
  const [oldest, newest] = [Math.min(first.since, last.since), Math.max(first.since, last.since)];
  if (time <= oldest) return 0;
  if (time > newest) return count;
  return 1 + (Math.max(0, count - 2) * (time - oldest)) / (newest - oldest);
}

function sumOf<Item>(items: readonly Item[], valueFor: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueFor(item), 0);
}
