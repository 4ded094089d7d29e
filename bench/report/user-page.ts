import type { BenchResult } from "../bench-result.ts";
import { bullets, GENERATED, markdownTable, paragraph } from "./markdown.ts";
import { coldStart } from "./questions/cold-start.ts";
import { besideEtcd } from "./questions/etcd.ts";
import { onThreeMachines } from "./questions/machines.ts";
import { besideStores } from "./questions/one-machine.ts";
import { figure, isLoss, type Question, type Row, ratioText } from "./questions/question.ts";
import { besideQueues, lateStarts } from "./questions/queues.ts";
import { messagesBesideRedis } from "./questions/redis.ts";
import { asDataGrows } from "./questions/size.ts";
import { besideWorkflows } from "./questions/steps.ts";
import type { Reading } from "./readings.ts";
import { describeRun, quickWarning } from "./runs.ts";
import type { Table } from "./scenario-table.ts";
import { percent } from "./text.ts";

const introduction = [
  "This page compares d-engine with the stores that you might use instead.",
  "Unless a row says `everysec`, each store syncs a write to disk before it acknowledges the write.",
  "Redis does not do that by default, and its writes are faster without the sync.",
  "In place of Redis we measure Valkey, which is a fork of Redis.",
];

const legend = [
  "We measure both the [host and a guest](embedding.md#several-processes-one-directory) of a `SharedEngine`. A guest sends its calls to the host, as a Redis client sends its calls to the server.",
  "A **caller** makes one call, waits for the result, and then makes the next call.",
  "A figure is the median of several repetitions. The percentage after ± is the whole distance from the lowest repetition to the highest.",
  "A ratio (**×**) above 1 means that d-engine is better. Ratios below 1, where d-engine loses, are bold. A ratio is taken within each repetition, so it can differ from the ratio of the two medians.",
  "In a chart, each group of bars has its own scale.",
];

/** Answers what users ask. Throws a `RangeError` if the results lack a figure. */
export function questionsOf(result: BenchResult): Question[] {
  return [
    besideQueues,
    lateStarts,
    besideWorkflows,
    onThreeMachines,
    besideStores,
    messagesBesideRedis,
    besideEtcd,
    asDataGrows,
    coldStart,
  ].flatMap((question) => question(result) ?? []);
}

/** Returns every figure that the page shows. */
function readingsOf(questions: readonly Question[]): Reading[] {
  return questions
    .flatMap(({ rows }) => rows)
    .flatMap(({ ours, theirs }) => [...Object.values(ours), ...Object.values(theirs)]);
}

/** Renders the page for users as Markdown. */
export function userPage(result: BenchResult, questions: readonly Question[]): string {
  return `${[
    GENERATED,
    "# Benchmarks",
    ...quickWarning(result),
    paragraph(introduction),
    bullets(legend),
    ...questions.flatMap(sectionOf),
    "## Where the figures come from",
    paragraph(origin(result, questions)),
  ].join("\n\n")}\n`;
}

function sectionOf(question: Question): string[] {
  const { name, heading, answer, isByProduct, chart, method, settings = [] } = question;
  return [
    `## ${heading}`,
    paragraph(answer),
    markdownTable(isByProduct ? tableByProduct(question) : tableOf(question)),
    ...(chart === undefined ? [] : [`![${chart.title}](benchmarks/${name}.svg)`]),
    ...(method.length === 0 ? [] : [paragraph(method)]),
    ...(settings.length === 0 ? [] : [bullets(settings)]),
  ];
}

function origin(result: BenchResult, questions: readonly Question[]): string[] {
  const sources = readingsOf(questions).map(({ source }) => source);
  const [first, ...others] = new Set(sources.map(({ run }) => describeRun(run ?? result)));
  const isDisturbed = sources.some(({ disturbances }) => disturbances.length > 0);
  return [
    `${others.length === 0 ? "All" : "Some"} figures were measured in one run ${first}.`,
    ...others.map((run) => `Others were measured ${run}.`),
    ...(isDisturbed ? ["The machine's speed varied during some of the tests."] : []),
    "Your machine will give other figures. Even the ratios depend on the speed of the processor and the disk,",
    "and [can change by a third or more](internals/benchmarking.md#how-much-runs-differ) between runs.",
    "[Benchmarking](internals/benchmarking.md) has the full method and the commands.",
  ];
}

function tableOf({ corner, rows }: Question): Table {
  const [ours, theirs, ratios] = (["ours", "theirs", "ratios"] as const).map((part) => [
    ...new Set(rows.flatMap((row) => Object.keys(row[part]))),
  ]) as [string[], string[], string[]];
  return {
    header: [corner, ...ours, ...theirs, ...ratios],
    rows: rows.map((row) => [
      row.label,
      ...ours.map((name) => readingCell(row.ours[name])),
      ...theirs.map((name) => readingCell(row.theirs[name])),
      ...ratios.map((name) => ratioCell(row.ratios[name])),
    ]),
  };
}

function tableByProduct({ corner, rows }: Question): Table {
  const products = new Set(rows.flatMap(({ ours, theirs }) => Object.keys({ ...ours, ...theirs })));
  const cell = ({ ours, theirs, ratios }: Row, name: string) =>
    readingCell(ours[name] ?? theirs[name]) +
    (name in ratios ? ` (${ratioCell(ratios[name])})` : "");
  return {
    header: [corner, ...rows.map(({ label }) => label)],
    rows: [...products].map((name) => [name, ...rows.map((row) => cell(row, name))]),
  };
}

function readingCell(reading: Reading | undefined): string {
  if (reading === undefined) return "";
  return figure(reading) + (reading.spread > 0 ? ` ±${percent(reading.spread)}` : "");
}

export function ratioCell(ratio: number | undefined): string {
  if (ratio === undefined) return "";
  return isLoss(ratio) ? `**${ratioText(ratio)}×**` : `${ratioText(ratio)}×`;
}
