import { describe, expect, it } from "vitest";
import { type BenchResult, benchResult, type ScenarioResult } from "../bench-result.ts";
import type { Measurement } from "../judge/figures.ts";
import { markdownTable } from "./markdown.ts";
import { resultsPage } from "./results-page.ts";
import { updatedBy } from "./runs.ts";
import { scenarioTable } from "./scenario-table.ts";
import { millis, rate, table } from "./text.ts";

const what = "put, 10 callers";
const measurements: readonly Measurement[] = [
  { what, subject: "baseline", repetitions: [{ perSecond: 1000, p50Ms: 1 }, { perSecond: 2000 }] },
  { what, subject: "embedded", repetitions: [{ perSecond: 600 }, { perSecond: 1000 }] },
];

describe("the report", () => {
  it.each([
    [12.4, "12"],
    [1234, "1.2k"],
    [123_456, "123k"],
    [1_234_567, "1.23M"],
  ])("formats a rate of %f as %s", (perSecond, text) => expect(rate(perSecond)).toBe(text));

  it("formats milliseconds with three digits", () => {
    expect([0.123, 12.34, 1234].map(millis)).toEqual(["0.12", "12.3", "1234"]);
  });

  it("aligns columns", () => {
    expect(table(["a", "bbb"], [["cc", "1"]])).toBe("a   bbb\ncc    1");
  });

  it("shows medians and their ratios to the reference measurements", () => {
    expect(scenarioTable({ references: ["baseline", "etcd"], measurements })).toEqual({
      header: ["what", "subject", "per s", "p50 ms", "to baseline"],
      rows: [
        [what, "baseline", "1.5k ±67%", "1.00", ""],
        [what, "embedded", "800 ±50%", "", "0.55 (0.50-0.60)"],
      ],
    });
  });
});

describe("the page of all results", () => {
  it("right-aligns numbers", () => {
    const rows = [
      ["a", "12.5"],
      ["b|c", "3"],
    ];
    expect(markdownTable({ header: ["what", "ms"], rows })).toBe(
      "| what | ms |\n| --- | ---: |\n| a | 12.5 |\n| b\\|c | 3 |",
    );
  });

  const scenario: ScenarioResult = {
    title: "Puts",
    references: [],
    measurements,
    notes: ["etcd 3.6"],
    seconds: 1,
    use: { loadBefore: 0, loadAfter: 0, calibrationSpread: 0 },
    disturbances: [],
  };
  const resultOf = (scenarios: BenchResult["scenarios"]) =>
    benchResult({
      at: "2026-12-21T00:00:00Z",
      machine: { node: "v20", system: "linux", processor: "p", processors: 2, memoryGiB: 24 },
      isQuick: false,
      scenarios,
      failures: {},
    });

  it("prints a note shared by several scenarios only once", () => {
    const growth = { ...scenario, notes: ["etcd 3.6", "of one"] };
    const page = resultsPage(resultOf({ callers: scenario, growth }));
    const found = page.match(/etcd 3\.6|of one|## Puts/g);
    expect(found).toEqual(["etcd 3.6", "## Puts", "## Puts", "of one"]);
  });

  it("lists the loads in which another product is faster", () => {
    const peers = Object.entries({ SQLite: 900, Valkey: 500 }).map(([subject, perSecond]) => {
      return { what, subject, repetitions: [{ perSecond }, { perSecond }] };
    });
    const references = ["baseline", "SQLite", "Valkey"];
    const compared = { ...scenario, references, measurements: [...measurements, ...peers] };
    expect(resultsPage(resultOf({ "one-machine": compared })).match(/^- .*slower.*/gm)).toEqual([
      "- Puts: `embedded` is slower than `SQLite` for put, 10 callers.",
    ]);
  });

  it("reports a failed scenario only until a later run has measured it", () => {
    const earlier = { ...resultOf({}), failures: { callers: "broken", growth: "broken" } };
    const page = resultsPage(updatedBy(earlier, resultOf({ growth: scenario })));
    expect(page.match(/The scenario \w+ failed/g)).toEqual(["The scenario callers failed"]);
  });

  it("takes a section from a later run, and says so", () => {
    const later = resultOf({ growth: { ...scenario, title: "Newer" } });
    const earlier = resultOf({ callers: scenario, growth: { ...scenario, title: "Older" } });
    const page = resultsPage(updatedBy(earlier, { ...later, at: "2027-01-02T03", commit: "abc" }));
    expect(
      page.match(/^## (Puts|Older|Newer)|section was measured on \S+ at commit \w+/gm),
    ).toEqual(["## Puts", "## Newer", "section was measured on 2027-01-02 at commit abc"]);
  });
});
