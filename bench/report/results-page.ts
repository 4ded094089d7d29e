import {
  type BenchResult,
  type JobsResult,
  type ScenarioResult,
  TABLE_NAMES,
} from "../bench-result.ts";
import { judge } from "../judge/judge.ts";
import { losses, queueLosses } from "../judge/losses.ts";
import { bullets, GENERATED, markdownTable, paragraph } from "./markdown.ts";
import { pageTable } from "./page-table.ts";
import { CELL_FIGURE, NOT_MEASURED, type Reading } from "./readings.ts";
import { describeRun, quickWarning } from "./runs.ts";
import { scenarioTable, type Table } from "./scenario-table.ts";
import { targetTable } from "./verdict-table.ts";

type Section = ScenarioResult | JobsResult;

const elsewhere = "†";

const introduction = [
  "This page has our own targets, and every measurement that the [page for users](../benchmarks.md) leaves out.",
  "[Benchmarking](benchmarking.md) has the method and the commands.",
];

const legend = [
  "Every subject but Valkey with `everysec` syncs a write before it acknowledges it. Keys have 8 bytes, and all nodes and callers share one machine.",
  "A figure is the median of the repetitions, and ± is the distance from the slowest to the fastest.",
  `${elsewhere} stands for a figure that is on the page for users. A row or column that would have only such figures is left out.`,
  "`to X` is the ratio to X in the same repetition, with a confidence interval. For a rate, above 1 means that d-engine is faster.",
  "`N callers` each wait for a response before the next call. `N each second` starts calls at a fixed rate.",
  "`CPU µs` is the CPU time of all processes per operation. The `raw limit` is a minimal durable store without any checks.",
  "`embedded`, `host` and SQLite run in the caller's process, so they save a round trip that all other subjects pay.",
];

/** Renders the page for contributors: all results except the figures in `shown` and the notes in `quoted`. */
export function resultsPage(
  result: BenchResult,
  shown: readonly Reading[],
  quoted: readonly string[] = [],
): string {
  const { scenarios, failures } = result;
  const commonNotes = sharedNotes(Object.values(scenarios));
  const sections: Section[] = Object.values(scenarios);
  sections.splice(1, 0, ...TABLE_NAMES.flatMap((name) => result[name] ?? []));
  const slower = [...queueLosses(result.queues), ...losses(scenarios)];
  return `${[
    GENERATED,
    "# Benchmark results",
    paragraph(introduction),
    paragraph([
      `Unless a section names another run, its figures were measured ${describeRun(result)}.`,
    ]),
    ...quickWarning(result),
    ...Object.keys(failures).map((name) => `**The scenario ${name} failed.**`),
    bullets([...legend, ...commonNotes]),
    "## Where d-engine is slower",
    slower.length === 0 ? "In no measured load." : bullets(slower),
    "It also misses some of our [targets](#targets).",
    ...sections.flatMap((section) => render(section, result, shown, [...commonNotes, ...quoted])),
    "## Targets",
    markdownTable(targetTable(judge(result))),
  ].join("\n\n")}\n`;
}

/** Returns the notes that several scenarios share, so that they are printed only once. */
function sharedNotes(scenarios: readonly ScenarioResult[]): string[] {
  const notes = scenarios.flatMap((scenario) => scenario.notes);
  return [...new Set(notes.filter((note, at) => notes.indexOf(note) !== at))];
}

function render(
  section: Section,
  result: BenchResult,
  shown: readonly Reading[],
  printedNotes: readonly string[],
): string[] {
  const { title, notes, disturbances, run = result } = section;
  const when = describeRun(run);
  const own = shown.filter(({ source }) => source === section);
  const table =
    "table" in section
      ? withoutEmptyRows(without(section.table, own))
      : pageTable(without(scenarioTable(section), own));
  return [
    `## ${title}`,
    ...(disturbances.length === 0 ? [] : [`**Disturbed:** ${disturbances.join("; ")}.`]),
    markdownTable(table),
    ...notes.filter((note) => !printedNotes.includes(note)).map((note) => paragraph([note])),
    ...(when === describeRun(result) ? [] : [paragraph([`This section was measured ${when}.`])]),
  ];
}

function withoutEmptyRows({ header, rows }: Table): Table {
  const says = (cell: string) => ![elsewhere, NOT_MEASURED, ""].includes(cell);
  return { header, rows: rows.filter((cells) => cells.slice(1).some(says)) };
}

/** Replaces the shown figures with a mark, and drops the columns in which only marks remain. */
function without({ header, rows }: Table, shown: readonly Reading[]): Table {
  const marked = rows.map((cells, row) =>
    cells.map((cell, at) =>
      shown.some((reading) => reading.row === row && reading.column === header[at])
        ? cell.replace(CELL_FIGURE, elsewhere)
        : cell,
    ),
  );
  const isKept = (_: string, at: number) => marked.some((cells) => cells[at] !== elsewhere);
  return { header: header.filter(isKept), rows: marked.map((cells) => cells.filter(isKept)) };
}
