import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import type { BenchResult } from "../bench-result.ts";
import { drawBarChart } from "./bar-chart.ts";
import { gapsIn } from "./gaps.ts";
import { readCell } from "./readings.ts";
import { withSpeedSection } from "./readme-section.ts";
import { reportFiles } from "./report.ts";
import { updatedBy } from "./runs.ts";
import { questionsOf } from "./user-page.ts";

const root = join(import.meta.dirname, "..", "..");
/** A shortened run, with two repetitions. View it with `gunzip -c FILE`. */
const recorded: BenchResult = JSON.parse(
  gunzipSync(readFileSync(join(import.meta.dirname, "sample-run.json.gz"))).toString(),
);

/** Returns a generated page with its paragraphs unwrapped. */
const pageOf = (result: BenchResult, path = "docs/benchmarks.md") =>
  reportFiles(result)
    .get(path)!
    .replace(/(?<=[^\n|])\n *(?=[^\n])/g, " ");

/** Gives each subject on one machine the same rate in every load and repetition. */
function withRates(rates: Readonly<Record<string, number>>): BenchResult {
  const scenario = recorded.scenarios["one-machine"]!;
  const measurements = scenario.measurements.map((each) => ({
    ...each,
    repetitions: [{ perSecond: rates[each.subject]!, cpuMicros: 7 }],
  }));
  const scenarios = { ...recorded.scenarios, "one-machine": { ...scenario, measurements } };
  return { ...recorded, scenarios };
}

const made = withRates({ host: 4000, guest: 1000, Valkey: 2000, SQLite: 500 });

describe("the benchmarks page for users", () => {
  it("has the sections and charts that the published page has", () => {
    const outline = (page: string) => page.match(/^(?:#|!\[).*/gm);
    const published = readFileSync(join(root, "docs", "benchmarks.md"), "utf8");
    expect(outline(reportFiles(recorded).get("docs/benchmarks.md")!)).toEqual(outline(published));
  });

  it("takes the figures and the verdicts of its sentences from the results", () => {
    const page = pageOf(made);
    expect(page).toContain(
      "the host makes 4,000 puts per second, a guest 1,000, and Valkey 2,000.",
    );
    expect(page).toContain("A guest is slower than Valkey in all 9 tests, and is only 50% as fast");
    expect(pageOf(withRates({ host: 1, guest: 2, Valkey: 2, SQLite: 1 }))).toContain(
      "A guest is at least as fast as Valkey in all 9 tests.",
    );
    expect(page).toContain("the host is faster than SQLite: 4,000 per second against 500.");
  });

  it("prints losses in bold", () => {
    expect(pageOf(made)).toContain(
      "| Put, 1 caller | 4,000 | 1,000 | 2,000 | 500 | **0.50×** | 8.0× |",
    );
  });

  it("counts a longer time as a loss", () => {
    const scenario = recorded.scenarios["size-start"]!;
    const measurements = scenario.measurements.map((each) => ({
      ...each,
      repetitions: [{ startMs: each.subject === "host" ? 400 : 100, mebibytes: 1 }],
    }));
    const scenarios = { ...recorded.scenarios, "size-start": { ...scenario, measurements } };
    expect(pageOf({ ...recorded, scenarios })).toContain("empty | 400 | 100 | 100 | **0.25×** |");
  });

  it("names each run that its figures come from", () => {
    const { queues: _queues, jobs: _jobs, steps: _steps, ...rest } = recorded;
    const { run: _run, ...growth } = recorded.scenarios.growth!;
    const page = pageOf(updatedBy(recorded, { ...rest, commit: "abc", scenarios: { growth } }));
    expect(page).toMatch(/Some figures were measured .* Others were measured on \S+ at commit abc/);
  });

  it("is refused if the results lack a figure", () => {
    const { growth: _growth, ...scenarios } = recorded.scenarios;
    expect(() => reportFiles({ ...recorded, scenarios })).toThrow("lack the scenario growth");
  });

  it.each([
    ["2.6k ±18% (0.94×)", { median: 2600, spread: 0.18, ratio: 0.94 }],
    ["1.23M", { median: 1_230_000, spread: 0 }],
    ["24.5 ±48%", { median: 24.5, spread: 0.48 }],
  ])("reads the cell %s", (cell, reading) => {
    const jobs = { ...recorded.jobs!, table: { header: ["what", "a"], rows: [["b", cell]] } };
    expect(readCell(jobs, 0, "a")).toMatchObject(reading);
  });
});

describe("the sections on queues", () => {
  const rows = [
    ["Jobs/s, processes × slots: 1 × 1", "2.0k", "1.0k (2.00×)", "4.0k (0.50×)", ""],
    ["Jobs/s in 1,000 groups: 1 × 1", "900", "–", "300 (3.00×)", ""],
    ["Late, ms: 50 delayed jobs a second, median", "2.00", "3.00", "4.00", ""],
    ["Late, ms: 100 schedules at once, median", "20.0", "30.0", "500", ""],
  ];
  const header = ["Measurement", "queue()", "BullMQ on Valkey", "pg-boss", "Target"];
  const notes = ["Jobs have 256 bytes.", "pg-boss synced."];
  const result = { ...recorded, queues: { ...recorded.queues!, table: { header, rows }, notes } };

  it("give each product a row, with gaps for what it cannot do, and state its settings", () => {
    const page = pageOf(result);
    expect(page).toContain("| BullMQ on Valkey | 1,000 (2.0×) |  |");
    expect(page).toContain("| pg-boss | 4,000 (**0.50×**) | 300 (3.0×) |");
    expect(page).toContain("- pg-boss synced.");
    expect(page).toContain("a delayed job typically starts 2 ms late, and a scheduled job 20 ms.");
  });

  it("have their losses listed on the page of all results", () => {
    const page = pageOf(result, ".bench/results.md");
    expect(page.match(/Job queues: .*?\./g)).toEqual([
      "Job queues: `queue()` is slower than `pg-boss` for 1 × 1.",
    ]);
  });

  it("name the peers and rows that the results lack", () => {
    const gaps = gapsIn(result);
    expect(gaps).toEqual(expect.arrayContaining(["queues: OpenWorkflow", "queues: records"]));
    expect(gaps.join()).not.toMatch(/pg-boss|groups|delays|schedules/);
  });
});

describe("the README's figures", () => {
  const readme = readFileSync(join(root, "README.md"), "utf8");

  it("compare a guest with Valkey", () => {
    const text = withSpeedSection(readme, questionsOf(made));
    expect(text).toContain("against Valkey | **0.50×** | **0.50×** |");
  });
});

describe("a bar chart", () => {
  it("scales each panel to its longest bar, and keeps a tiny bar visible", () => {
    const panel = (...values: number[]) => ({
      title: "load",
      bars: values.map((value) => ({ name: "a", value, text: "", isOurs: true })),
    });
    const svg = drawBarChart("title", [panel(10, 5), panel(1, 10_000)]);
    const widths = [...svg.matchAll(/class="ours".* width="(\d+)"/g)].map(([, width]) => width);
    expect(widths).toEqual(["160", "80", "1", "160"]);
  });
});
