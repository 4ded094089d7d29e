import { describeGrowth } from "../../leaks/growth.ts";
import { failuresOf, type RoundReport } from "../round-report.ts";
import {
  JUDGED_MINUTES_MIN,
  ORDERS_PER_SECOND,
  TICK_SECONDS,
  VISITS_PER_SECOND,
} from "./application-plan.ts";
import { judgeBooks } from "./judge-books.ts";
import { judgeUsage, samplesOf } from "./judge-usage.ts";
import type { ShopEntry } from "./shop-events.ts";

/** Judges a run by its journal alone. */
export function applicationReport(entries: readonly ShopEntry[]): RoundReport {
  const all = <Kind extends ShopEntry["kind"]>(kind: Kind) =>
    entries.filter((entry): entry is ShopEntry & { kind: Kind } => entry.kind === kind);
  const [began] = all("began");
  if (began === undefined)
    return {
      summary: "the shop did not open",
      failures: failuresOf(all("violation"), all("reported"), ["it did not begin"]),
    };
  const { minutes, upgrades } = began;
  const [ended] = all("ended");
  const lives = samplesOf(entries, began.atMs);
  const lateOrders = all("ordered").filter(({ atMs }) => atMs > began.atMs + minutes * 30_000);
  const usage = judgeUsage(lives, minutes, lateOrders.length);
  const total = (counter: "pageReads" | "cleanings") =>
    lives.reduce((sum, life) => sum + (life.at(-1)![counter] ?? 0), 0);
  const [runs, incidents] = [all("ran"), all("incident")];
  const count = (name: string) => incidents.filter((one) => one.name === name).length;
  /** Counts the orders that were booked before an incident began, and continued afterward. */
  const inFlightAt = (name: string): number => {
    const fromMs = incidents.find((one) => one.name === name)?.fromMs ?? 0;
    const booked = new Set(
      runs.filter(({ step, atMs }) => step === "book" && atMs < fromMs).map(({ job }) => job),
    );
    return runs.filter(
      ({ job, step, atMs }) => step === "notify" && atMs > fromMs && booked.has(job),
    ).length;
  };
  const halfS = minutes * 30;
  const lateTicks = runs.filter(
    ({ step, atMs }) => step === "tick" && atMs > began.atMs + halfS * 1_000,
  );
  const figures: [what: string, value: number, min: number][] = [
    ["orders", all("ordered").length, halfS * ORDERS_PER_SECOND],
    ["visits", ended?.visits ?? 0, halfS * VISITS_PER_SECOND],
    ["reads of expired logins", ended?.expiredLogins ?? 0, halfS],
    ["scheduled runs in the second half", lateTicks.length, halfS / TICK_SECONDS / 2],
    ["orders in flight at the upgrade", inFlightAt("upgrade"), upgrades ? 1 : 0],
    ["orders in flight at the loss of the machine", inFlightAt("lose machine"), 1],
    ["deploys", count("deploy"), 1],
    ["kills of the host", count("kill host"), 1],
    ["kills of a guest", count("kill guest"), 1],
    ["restarts of a guest", count("restart guest"), 1],
    ["pages read from disk", total("pageReads"), halfS * VISITS_PER_SECOND],
    ["cleanings of page files", total("cleanings"), 1],
    ["checks of the books", all("books").length, 2],
  ];
  const missed = figures.flatMap(([what, value, min]) =>
    value < min ? `${value} ${what}, of at least ${min}` : [],
  );
  const summary = [
    ...figures.map(([what, value]) => `${value} ${what}`),
    ...all("lost").map(
      ({ atMs, savedBeforeMs }) =>
        `the restore was allowed to lose ${Math.round(atMs - savedBeforeMs)} ms`,
    ),
    `the shop logged ${all("reported").length} warnings and errors`,
    ...usage.growths.map(describeGrowth),
    ...(minutes < JUDGED_MINUTES_MIN
      ? [`growth is not judged in a run of under ${JUDGED_MINUTES_MIN} minutes`]
      : []),
    ...(upgrades
      ? []
      : [
          "SKIPPED the upgrade, because the clone lacks the old release; run git fetch --unshallow",
        ]),
  ];
  const violations = [...all("violation"), ...judgeBooks(entries), ...usage.violations];
  return {
    summary: summary.join("\n"),
    failures: failuresOf(violations, all("reported"), [...missed, ...usage.missed]),
  };
}
