import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BenchResult, ScenarioResult } from "../bench-result.js";
import { judge } from "../judge/judge.js";
import { pageTable } from "./page-table.js";
import { resultPlots } from "./result-plots.js";
import { scenarioTable, type Table } from "./scenario-table.js";
import { isText } from "./text.js";
import { targetTable } from "./verdict-table.js";

const pagePath = "docs/benchmarks.md";
const plotFolder = "docs/benchmarks";
const begin = "<!-- Written by npm run bench -- report FILE from here on; do not edit. -->";
const end = "<!-- Until here. -->";

/** Writes a run's tables and plots into the docs under `root`. Returns the paths written. */
export function writePage(root: string, result: BenchResult): string[] {
  const path = join(root, pagePath);
  const page = readFileSync(path, "utf8");
  const plots = resultPlots(result);
  mkdirSync(join(root, plotFolder), { recursive: true });
  for (const { name, svg } of plots) writeFileSync(join(root, plotFolder, `${name}.svg`), svg);
  const images = plots.map(({ name, title }) => `![${title}](benchmarks/${name}.svg)`);
  writeFileSync(path, replaceFigures(page, figuresAsMarkdown(result, images)));
  return [pagePath, ...plots.map(({ name }) => `${plotFolder}/${name}.svg`)];
}

/** Replaces the text between the page's two markers. */
export function replaceFigures(page: string, figures: string): string {
  const from = page.indexOf(begin);
  const to = page.indexOf(end);
  if (from < 0 || to < from)
    throw new Error(`${pagePath} is missing the markers around its figures: ${begin}`);
  return `${page.slice(0, from + begin.length)}\n\n${figures}\n\n${page.slice(to)}`;
}

/** Renders all results of a run as Markdown. */
export function figuresAsMarkdown(result: BenchResult, images: readonly string[]): string {
  const { machine, at, commit, isQuick, scenarios } = result;
  const measured = Object.values(scenarios);
  const disturbed = measured.filter(({ disturbances }) => disturbances.length > 0).length;
  const commonNotes = sharedNotes(measured);
  const { processors, processor, memoryGiB, system, node } = machine;
  return [
    `Measured on ${at.slice(0, 10)}${commit === undefined ? "" : ` at ${commit}`}, on ${processors} processors (${processor}), ${memoryGiB} GiB, ${system}, Node.js ${node}.`,
    ...(isQuick ? ["**This was a `--quick` run, so its figures are meaningless.**"] : []),
    ...(disturbed === 0
      ? []
      : [
          `**Other programs disturbed ${disturbed} of ${measured.length} scenarios,** which are marked below.`,
        ]),
    ...commonNotes,
    "### Targets",
    markdownTable(targetTable(judge(result))),
    ...images,
    ...measured.flatMap((scenario) => scenarioAsMarkdown(scenario, commonNotes)),
  ].join("\n\n");
}

/** Returns the notes that several scenarios share, so that they are printed only once. */
function sharedNotes(scenarios: readonly ScenarioResult[]): string[] {
  const notes = scenarios.flatMap((scenario) => scenario.notes);
  return [...new Set(notes.filter((note, at) => notes.indexOf(note) !== at))];
}

function scenarioAsMarkdown(scenario: ScenarioResult, commonNotes: readonly string[]): string[] {
  const { title, notes, disturbances } = scenario;
  const shared = disturbances.length === 0 ? [] : [`**Disturbed:** ${disturbances.join("; ")}.`];
  return [
    `### ${title}`,
    ...shared,
    markdownTable(pageTable(scenarioTable(scenario))),
    ...notes.filter((note) => !commonNotes.includes(note)),
  ];
}

/** Renders a padded Markdown table with right-aligned numbers. */
export function markdownTable({ header, rows }: Table): string {
  const lines = [header, ...rows].map((line) => line.map((cell) => cell.replaceAll("|", "\\|")));
  const widths = header.map((_, column) =>
    Math.max(3, ...lines.map((line) => line[column]?.length ?? 0)),
  );
  const isLeft = header.map((_, column) => isText(rows, column));
  const alignment = widths.map((width, column) =>
    isLeft[column] === true ? "-".repeat(width) : `${"-".repeat(width - 1)}:`,
  );
  const padded = lines.map((line) =>
    line.map((cell, column) =>
      isLeft[column] === true ? cell.padEnd(widths[column]!) : cell.padStart(widths[column]!),
    ),
  );
  const [first, ...others] = padded;
  return [first!, alignment, ...others].map((line) => `| ${line.join(" | ")} |`).join("\n");
}
