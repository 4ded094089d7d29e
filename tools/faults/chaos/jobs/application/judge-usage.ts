import {
  excessesOf,
  inMebibytes,
  type Measure,
  measureAll,
  OUTSIDE_HEAP,
  PROCESS_QUANTITIES,
  type Quantity,
} from "../../soak/measures.js";
import type { Usage } from "../../soak/read-usage.js";
import { growthOf, lowPoints, median, type Point, pointsOf } from "../../soak/trend.js";
import type { Violation } from "../history.js";
import { backupIntervalMs, TREND_MINUTES_MIN } from "./application-plan.js";
import type { ShopEntry, StoreSample } from "./shop-events.js";

/** Only the host's samples have the figures of the store. */
export type Sample = Usage & Partial<StoreSample> & { readonly atS: number };

export interface UsageVerdict {
  readonly measures: readonly Measure[];
  readonly violations: readonly Violation[];
  /** The conditions of a meaningful run that this one did not meet. */
  readonly missed: readonly string[];
}

export const STORE_QUANTITIES: readonly Quantity<Sample>[] = [
  // A key left by each scheduled run would add 1,800.
  { what: "keys", unit: "", bound: 1_500, of: ({ keys }) => keys },
  { what: "data directory", unit: "MiB", bound: 24, of: (one) => inMebibytes(one.dataBytes) },
  // Each full backup holds the history, whose size swings by a quarter.
  { what: "backups", unit: "MiB", bound: 96, of: (one) => inMebibytes(one.backupBytes) },
];
/** The backup keeps recent pieces for merging, whose size swings by 2 MiB between samples. */
const hostQuantities = PROCESS_QUANTITIES.map((one) =>
  one.what === "live memory" ? { ...one, bound: 6 } : one,
);
/** The manual tells users to plan for this multiple of their data. */
const pageFileRatioMax = 3;

/** Returns the samples of each process. */
export function samplesOf(entries: readonly ShopEntry[], beganMs: number): Sample[][] {
  const samples = entries.filter((entry) => entry.kind === "sample");
  return [...new Set(samples.map(({ pid }) => pid))].map((pid) =>
    samples
      .filter((sample) => sample.pid === pid)
      .map(({ usage, store, atMs }) => ({ ...usage, ...store, atS: (atMs - beganMs) / 1_000 })),
  );
}

/** Judges the second half of a run, in which caches, history and backups have reached their limits. */
export function judgeUsage(lives: readonly Sample[][], minutes: number): UsageVerdict {
  if (minutes < TREND_MINUTES_MIN) return { measures: [], violations: [], missed: [] };
  const [fromS, untilS] = [minutes * 30, minutes * 60];
  const isJudged = ({ atS }: Sample) => atS >= fromS && atS < untilS;
  const ratio = median(
    lives
      .flat()
      .filter(isJudged)
      .flatMap(({ pageFileBytes = 0, pageLiveBytes }) =>
        pageLiveBytes ? pageFileBytes / pageLiveBytes : [],
      ),
  );
  const message = `they take ${ratio.toFixed(1)} times the size of their live pages`;
  const violations = ratio > pageFileRatioMax ? [{ rule: "page files are cleaned", message }] : [];

  const survivors = lives
    .filter((life) => life[0]!.atS <= fromS && life.at(-1)!.atS >= untilS - 60)
    .map((life) => life.filter(isJudged))
    .filter((life) => life.length >= minutes);
  const host = survivors.find((life) => life.every(({ keys }) => keys !== undefined));
  const guest = survivors.find((life) => life.every(({ keys }) => keys === undefined));
  if (host === undefined || guest === undefined)
    return {
      measures: [],
      violations,
      missed: ["a host and a guest must be sampled throughout the second half"],
    };
  if (host.at(-1)!.cleanings === host[0]!.cleanings)
    violations.push({ rule: "page files are cleaned", message: "the second half had no cleaning" });
  // A full backup takes memory and keeps old page files, for longer if the machine is busy.
  const lows = (points: Point[]) => lowPoints(points, backupIntervalMs(minutes) / 3_600_000);
  const subjects: [readonly Quantity<Sample>[], string, Sample[]][] = [
    [hostQuantities, "the host", host],
    [PROCESS_QUANTITIES, "the guest", guest],
    [STORE_QUANTITIES, "the store", host],
  ];
  const measures = subjects.flatMap(([quantities, owner, samples]) =>
    measureAll(quantities, owner, [samples], lows),
  );
  const jumps = subjects.flatMap(([quantities, owner, samples]) =>
    quantities
      .filter(({ of }) => hasJumped(lows(pointsOf(samples, of))))
      .map(({ what }) => `${what} of ${owner} ends at over twice its usual level`),
  );
  // The allocator keeps the memory of a backup's highest peak. That is one step, unlike a leak.
  const judged = hasFlatHalf(lows(pointsOf(host, OUTSIDE_HEAP.of)), OUTSIDE_HEAP.bound)
    ? measures.filter(({ what }) => what !== `${OUTSIDE_HEAP.what} of the host`)
    : measures;
  for (const message of [...excessesOf(judged), ...jumps])
    violations.push({ rule: "usage stays flat", message });
  return { measures, violations, missed: [] };
}

function hasFlatHalf(points: readonly Point[], perHourMax: number): boolean {
  const middle = points.length >> 1;
  return [points.slice(0, middle), points.slice(middle)]
    .map((half) => growthOf(half))
    .some((growth) => growth !== undefined && growth.perHour <= perHourMax);
}

/** A trend takes growth in the last few points for outliers. */
function hasJumped(points: readonly Point[]): boolean {
  const values = points.map(({ value }) => value);
  return (values.at(-1) ?? 0) > 2 * median(values);
}
