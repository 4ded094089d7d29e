import { type Growth, growthsOf, type Limits, leaksOf, MIB } from "../../leaks/growth.ts";
import type { Usage } from "../../leaks/read-usage.ts";
import type { Violation } from "../history.ts";
import { JUDGED_MINUTES_MIN } from "./application-plan.ts";
import type { ShopEntry, StoreSample } from "./shop-events.ts";

/** Only some samples have the process's usage, and only the host's have the figures of the store. */
export type Sample = Partial<Usage & StoreSample> & { readonly atS: number };

export interface UsageVerdict {
  readonly growths: readonly Growth[];
  readonly violations: readonly Violation[];
  /** The conditions of a meaningful run that this one did not meet. */
  readonly missed: readonly string[];
}

const guestLimits: Limits<Sample> = {
  heapBytes: 1.5 * MIB,
  bufferBytes: 1.5 * MIB,
  nativeBytes: 4 * MIB,
  descriptors: 2,
  threads: 1,
};
const hostLimits: Limits<Sample> = {
  ...guestLimits,
  // The backup keeps recent pieces for merging, whose size swings by 2 MiB.
  bufferBytes: 3 * MIB,
  // A key left by each scheduled run would add 900.
  keys: 750,
  dataBytes: 12 * MIB,
  backupBytes: 12 * MIB,
};
/** The two parts that are compared end at the middle and at the end. Each has a full backup. */
const partS = 180;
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

/**
 * Judges the second half of a run, in which caches, history and backups have reached their limits.
 * `orders` is the number of orders in that half.
 */
export function judgeUsage(
  lives: readonly Sample[][],
  minutes: number,
  orders: number,
): UsageVerdict {
  if (minutes < JUDGED_MINUTES_MIN) return { growths: [], violations: [], missed: [] };
  const [middleS, endS] = [minutes * 30, minutes * 60];
  const within = (life: readonly Sample[], fromS: number, toS: number) =>
    life.filter(({ atS }) => atS >= fromS && atS < toS);
  const partsOf = (life: readonly Sample[]) =>
    [within(life, middleS - partS, middleS), within(life, endS - partS, endS)] as const;
  const survivors = lives.filter((life) => partsOf(life).every(({ length }) => length > 0));
  const isHost = (life: readonly Sample[]) =>
    partsOf(life)
      .flat()
      .map(({ keys }) => keys !== undefined);
  const host = survivors.find((life) => !isHost(life).includes(false));
  const guest = survivors.find((life) => !isHost(life).includes(true));
  if (host === undefined || guest === undefined) {
    const missed = ["a host and a guest must be sampled throughout the second half"];
    return { growths: [], violations: [], missed };
  }
  const growths = [
    ...growthsOf("the host", hostLimits, partsOf(host), orders),
    ...growthsOf("the guest", guestLimits, partsOf(guest), orders),
  ];
  const violations = [
    ...uncleaned(within(host, middleS, endS)).map((message) => ({
      rule: "page files are cleaned",
      message,
    })),
    ...leaksOf(growths).map((message) => ({ rule: "usage stays flat", message })),
  ];
  return { growths, violations, missed: [] };
}

function uncleaned(host: readonly Sample[]): string[] {
  const ratios = host.map(({ pageFileBytes, pageLiveBytes }) => pageFileBytes! / pageLiveBytes!);
  const median = ratios.sort((a, b) => a - b)[ratios.length >> 1]!;
  return [
    ...(median > pageFileRatioMax
      ? [`they take ${median.toFixed(1)} times the size of their live pages`]
      : []),
    ...(host.at(-1)!.cleanings === host[0]!.cleanings ? ["the second half had no cleaning"] : []),
  ];
}
