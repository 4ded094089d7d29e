import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { type BenchResult, readBenchResult, writeBenchResult } from "../bench-result.ts";
import { drawBarChart } from "./bar-chart.ts";
import { gapsIn } from "./gaps.ts";
import { withSpeedSection } from "./readme-section.ts";
import { resultsPage } from "./results-page.ts";
import { updatedBy } from "./runs.ts";
import { questionsOf, userPage } from "./user-page.ts";

const chartFolder = "docs/benchmarks";

export const REPORT_HELP = `report    generates docs/benchmarks.md, its charts and the README's figures from a run's results, and
          .bench/results.md with all measurements. Later files replace the scenarios that they have.
  --json FILE          also write the merged results to FILE`;

/** Replaces the generated pages and charts under `root`, and prints their paths. */
export function report(root: string, args: readonly string[]): number {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: { json: { type: "string" } },
  });
  if (positionals.length === 0) throw new RangeError("report needs a file");
  const result = positionals.map(readBenchResult).reduce(updatedBy);
  const files = reportFiles(result);
  const readme = readFileSync(join(root, "README.md"), "utf8");
  files.set("README.md", withSpeedSection(readme, questionsOf(result)));
  rmSync(join(root, chartFolder), { recursive: true, force: true });
  for (const [path, text] of files) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
    console.log(path);
  }
  for (const gap of gapsIn(result)) console.error(`Left out, because it was not measured: ${gap}`);
  if (values.json !== undefined) writeBenchResult(values.json, result);
  return 0;
}

/** Returns the text of each generated file, by its path in the repository. */
export function reportFiles(result: BenchResult): Map<string, string> {
  const questions = questionsOf(result);
  const files = new Map([
    ["docs/benchmarks.md", userPage(result, questions)],
    [".bench/results.md", resultsPage(result)],
  ]);
  for (const { name, chart } of questions)
    if (chart !== undefined)
      files.set(`${chartFolder}/${name}.svg`, drawBarChart(chart.title, chart.panels));
  return files;
}
