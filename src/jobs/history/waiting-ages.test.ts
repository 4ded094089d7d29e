import { describe, expect, it } from "vitest";
import type { KeyRange, KeyRecord } from "../../client/index.ts";
import { sortable } from "../core/sortable.ts";
import { type HistorySource, MINUTE_MS } from "./stored-history.ts";
import { countOlder, type ReadRange } from "./waiting-ages.ts";

interface Waiting {
  readonly lane: string;
  readonly since: number | undefined;
}

const count = 12_000;
const hourMs = 60 * MINUTE_MS;
const times = Array.from({ length: 59 }, (_, at) => (at + 1) * MINUTE_MS);
const steady = (at: number) => (at / count) * hourMs;

/** Runs `countOlder` on an index of jobs that were added in the order of their numbers. */
async function measure(jobAt: (at: number) => Waiting) {
  const jobs = new Map<string, Waiting>();
  for (let at = 0; at < count; at++) jobs.set(`${jobAt(at).lane}/${sortable(3 * at)}`, jobAt(at));
  const keys = [...jobs.keys()].sort();
  const rankOf = (key: string): number => {
    let [low, high] = [0, keys.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (keys[middle]! < key) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  let reads = 0;
  const read: ReadRange = async (span, options) => {
    reads += 1;
    const { start, end } = span as { start: string; end: string };
    const [from, to] = [rankOf(start), rankOf(end)];
    const key = from < to ? keys[options?.order === "descending" ? to - 1 : from] : undefined;
    const entries = key === undefined ? [] : [{ key: Buffer.from(key) as Uint8Array } as KeyRecord];
    return { entries, count: to - from, more: to - from > 1, revision: 1 } satisfies KeyRange;
  };
  const source = { waiting: { start: "", end: "~" }, placeOf: (key: string) => jobs.get(key) };
  const found = await countOlder(read, source as unknown as HistorySource, count, times);
  const ages = [...jobs.values()].map(({ since }) => since ?? 0);
  const errors = found.map((one, at) => {
    return one === undefined ? one : Math.abs(one - ages.filter((age) => age < times[at]!).length);
  });
  return { errors, reads };
}

describe("countOlder in a large index", () => {
  it.each([
    { name: "steady arrivals", readsMax: 64, jobAt: (at) => ({ lane: "a", since: steady(at) }) },
    {
      name: "three bursts",
      readsMax: 32,
      jobAt: (at) => ({ lane: "a", since: Math.floor(at / 4_400) * 20.5 * MINUTE_MS }),
    },
    {
      name: "three priorities",
      readsMax: 180,
      jobAt: (at) => ({ lane: `p${at % 3}`, since: steady(at) }),
    },
    {
      name: "jobs that were handed back",
      readsMax: 64,
      jobAt: (at) => ({ lane: "a", since: at < 50 ? hourMs - 1 : steady(at) }),
    },
  ] as { name: string; readsMax: number; jobAt: (at: number) => Waiting }[])(
    "is within a tenth after few reads, with $name",
    async ({ jobAt, readsMax }) => {
      const { errors, reads } = await measure(jobAt);
      expect(errors.filter((error) => !(error! <= count * 0.1))).toEqual([]);
      expect(reads).toBeLessThanOrEqual(readsMax);
    },
  );

  it.each([
    { name: "many groups", jobAt: (at) => ({ lane: `g${at % 500}`, since: steady(at) }) },
    {
      name: "a fifth of the jobs handed back",
      jobAt: (at) => ({ lane: "a", since: at < count / 5 ? hourMs - 1 : steady(at) }),
    },
    { name: "unknown ages", jobAt: () => ({ lane: "a", since: undefined }) },
    {
      name: "a shuffled lane",
      jobAt: (at) => ({ lane: "a", since: steady((at * 7_919) % count) }),
    },
  ] as { name: string; jobAt: (at: number) => Waiting }[])(
    "does not guess with $name",
    async ({ jobAt }) => {
      const { errors, reads } = await measure(jobAt);
      expect(errors.filter((error) => error! > count * 0.1)).toEqual([]);
      expect(reads).toBeLessThanOrEqual(258);
    },
  );
});
