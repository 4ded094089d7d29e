import type { BenchResult, JobsResult } from "../../bench-result.ts";
import { noted, rowsOf, tableOf } from "../readings.ts";
import {
  figure,
  labelOf,
  lastRow,
  lossesIn,
  panelOf,
  productRow,
  type Question,
} from "./question.ts";

const bullmq = "BullMQ on Valkey";
/** The name on the page for each column of the results. */
const ours = { "queue()": "queue()", "BullMQ backend": "BullMQ on d-engine" };
const theirs = {
  [bullmq]: bullmq,
  "BullMQ on Valkey, everysec": "BullMQ, everysec",
  "pg-boss": "pg-boss",
  OpenWorkflow: "OpenWorkflow",
  "plainjob on SQLite": "plainjob",
};

export function besideQueues(result: BenchResult): Question {
  const table = tableOf(result, "queues");
  const rows = rowsOf(table, /^Jobs\/s/).map(({ row, what }) =>
    productRow(table, row, loadLabel(what), { ours, theirs }),
  );
  const many = lastRow(rows, /worker/);
  const features = [
    ...(has(table, /groups/)
      ? [
          "A group runs one job at a time, in order. Of the others, only pg-boss and the paid BullMQ Pro have groups.",
        ]
      : []),
    ...(has(table, /record/)
      ? [
          "`queue()` and pg-boss commit a job's record together with its completion. In the others, the handler writes it, so a crash can write it twice.",
        ]
      : []),
  ];
  const asMany = features.length === 0 ? [] : [`The other loads also have ${many.label}.`];
  return {
    name: "jobs",
    heading: "How fast are jobs compared with other queues?",
    answer: [
      `With ${many.label.replace(",", " at")}, d-engine's \`queue()\` runs ${figure(many.ours["queue()"])} empty jobs per second, and ${bullmq} runs ${figure(many.theirs[bullmq])}.`,
      `\`queue()\` ${lossesIn(rows, bullmq, bullmq)}.`,
    ],
    corner: "Jobs per second",
    rows,
    isByProduct: true,
    chart: { title: "Jobs per second (longer is better)", panels: rows.map(panelOf) },
    method: [
      `Worker processes drain a backlog of jobs that have ${noted(table, /Jobs have (\d+) bytes/)} bytes and an empty handler.`,
      `The ratio of BullMQ on d-engine compares it with ${bullmq}. All others compare \`queue()\` with their row.`,
      ...asMany,
      ...features,
    ],
    settings: table.notes.slice(1),
  };
}

function has({ table }: JobsResult, pattern: RegExp): boolean {
  return table.rows.some(([what = ""]) => pattern.test(what));
}

function loadLabel(what: string): string {
  const feature = /^Jobs\/s (.*):/.exec(what)?.[1];
  if (feature !== undefined) return labelOf(feature);
  const [, processes, slots] = /(\d+) × (\d+)/.exec(what)!;
  return `${processes} worker${processes === "1" ? "" : "s"}, concurrency ${slots}`;
}

/** Returns `undefined` for results that have no such rows. */
export function lateStarts(result: BenchResult): Question | undefined {
  const table = tableOf(result, "queues");
  if (!has(table, /^Late/)) return undefined;
  const rows = rowsOf(table, /^Late/).map(({ row, what }) =>
    productRow(table, row, what.replace("Late, ms: ", ""), { ours, theirs }),
  );
  const median = (pattern: RegExp) => figure(lastRow(rows, pattern).ours["queue()"]);
  return {
    name: "lateness",
    heading: "How late do delayed jobs and schedules start?",
    answer: [
      `With \`queue()\`, a delayed job typically starts ${median(/delayed.*median/)} ms late, and a scheduled job ${median(/schedules.*median/)} ms.`,
      "Only one job in a hundred starts later than p99.",
      "OpenWorkflow has no schedules, and plainjob's cannot carry data.",
    ],
    corner: "Milliseconds late",
    rows,
    isByProduct: true,
    method: [],
  };
}
