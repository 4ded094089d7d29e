import {
  type BenchResult,
  type JobsResult,
  type ScenarioResult,
  TABLE_NAMES,
} from "../bench-result.ts";
import { losses, queueLosses } from "../judge/losses.ts";
import { bullets, GENERATED, markdownTable, paragraph } from "./markdown.ts";
import { describeRun, quickWarning } from "./runs.ts";
import { scenarioTable } from "./scenario-table.ts";

type Section = ScenarioResult | JobsResult;

const legend = [
  "Every subject but Valkey with `everysec` syncs a write before it acknowledges it. Keys have 8 bytes, and all nodes and callers share one machine.",
  "A figure is the median of the repetitions, and ± is the distance from the slowest to the fastest.",
  "`to X` is the ratio to X in the same repetition, with a confidence interval. For a rate, above 1 means that d-engine is faster.",
  "`N callers` each wait for a response before the next call.",
  "`CPU µs` is the CPU time of all processes per operation.",
  "`host` and SQLite run in the caller's process, so they save a round trip that all other subjects pay.",
];

/** Renders every measurement of a run as one page. */
export function resultsPage(result: BenchResult): string {
  const { scenarios, failures } = result;
  const commonNotes = sharedNotes(Object.values(scenarios));
  const sections: Section[] = Object.values(scenarios);
  sections.splice(1, 0, ...TABLE_NAMES.flatMap((name) => result[name] ?? []));
  const slower = [...queueLosses(result.queues), ...losses(scenarios)];
  return `${[
    GENERATED,
    "# Benchmark results",
    paragraph([
      `Unless a section names another run, its figures were measured ${describeRun(result)}.`,
    ]),
    ...quickWarning(result),
    ...Object.keys(failures).map((name) => `**The scenario ${name} failed.**`),
    bullets([...legend, ...commonNotes]),
    "## Where d-engine is slower",
    slower.length === 0 ? "In no measured load." : bullets(slower),
    ...sections.flatMap((section) => render(section, result, commonNotes)),
  ].join("\n\n")}\n`;
}

/** Returns the notes that several scenarios share, so that they are printed only once. */
function sharedNotes(scenarios: readonly ScenarioResult[]): string[] {
  const notes = scenarios.flatMap((scenario) => scenario.notes);
  return [...new Set(notes.filter((note, at) => notes.indexOf(note) !== at))];
}

function render(section: Section, result: BenchResult, printedNotes: readonly string[]): string[] {
  const { title, notes, disturbances, run = result } = section;
  const when = describeRun(run);
  const table = "table" in section ? section.table : scenarioTable(section);
  return [
    `## ${title}`,
    ...(disturbances.length === 0 ? [] : [`**Disturbed:** ${disturbances.join("; ")}.`]),
    markdownTable(table),
    ...notes.filter((note) => !printedNotes.includes(note)).map((note) => paragraph([note])),
    ...(when === describeRun(result) ? [] : [paragraph([`This section was measured ${when}.`])]),
  ];
}
