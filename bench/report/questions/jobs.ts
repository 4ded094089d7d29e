import type { BenchResult } from "../../bench-result.js";
import { noted, readCell, rowsOf, tableOf } from "../readings.js";
import {
  callersOf,
  figure,
  lastRow,
  lossesIn,
  panelOf,
  type Question,
  type Row,
  ratioText,
} from "./question.js";

const bullmq = "BullMQ on Valkey";

export function besideBullmq(result: BenchResult): Question {
  const jobs = tableOf(result, "jobs");
  const rows = rowsOf(jobs, /^Jobs\/s/).map(({ row, what }): Row => {
    const [queue, backend] = [
      readCell(jobs, row, "queue()"),
      readCell(jobs, row, "BullMQ backend"),
    ];
    return {
      label: shapeLabel(what),
      ours: { "queue()": queue, "BullMQ on d-engine": backend },
      theirs: { [bullmq]: readCell(jobs, row, bullmq) },
      ratios: {
        "queue() vs. Valkey": queue.ratio!,
        "BullMQ on d-engine vs. Valkey": backend.ratio!,
      },
    };
  });
  const { label, ours, theirs } = rows.at(-1)!;
  return {
    name: "bullmq",
    heading: "How fast are jobs compared with BullMQ?",
    answer: [
      `With ${label.replace(",", " at")}, d-engine's \`queue()\` runs ${figure(ours["queue()"])} empty jobs per second, and ${bullmq} runs ${figure(theirs[bullmq])}.`,
      `\`queue()\` ${lossesIn(rows, "queue() vs. Valkey", bullmq)}.`,
      `BullMQ on d-engine ${lossesIn(rows, "BullMQ on d-engine vs. Valkey", bullmq)}.`,
    ],
    corner: "Jobs per second",
    rows,
    chart: { title: "Empty jobs per second (longer is better)", panels: rows.map(panelOf) },
    method: [
      `The workers drain a backlog of jobs that have ${noted(jobs, /Jobs have (\d+) bytes/)} bytes and an empty handler, so the figures show only the cost of the queue.`,
      "The store and each worker run in separate processes, and Valkey has `appendfsync always`.",
    ],
  };
}

function shapeLabel(what: string): string {
  const [, processes, slots] = /(\d+) × (\d+)/.exec(what)!;
  return `${processes} worker${processes === "1" ? "" : "s"}, concurrency ${slots}`;
}

export function besidePlainjob(result: BenchResult): Question {
  const jobs = tableOf(result, "jobs");
  const column = "queue() vs. plainjob";
  const ratios = rowsOf(jobs, /to plainjob/);
  const rows = rowsOf(jobs, /^Jobs\/s/).map(
    ({ row, what }, at): Row => ({
      label: shapeLabel(what),
      ours: { "queue()": readCell(jobs, row, "queue()") },
      theirs: { plainjob: readCell(jobs, row, "plainjob on SQLite") },
      ratios: { [column]: readCell(jobs, ratios[at]!.row, "queue()").median },
    }),
  );
  const verdict = ({ label, ratios }: Row) =>
    `With ${label.replace(",", " at")}, \`queue()\` runs at ${ratioText(ratios[column]!)} times the rate of plainjob.`;
  return {
    name: "plainjob",
    heading: "How fast are jobs compared with a queue on SQLite?",
    answer: [verdict(rows[0]!), verdict(lastRow(rows, /^1 worker/))],
    corner: "Jobs per second",
    rows,
    chart: {
      title: "Empty jobs per second, d-engine and SQLite (longer is better)",
      panels: rows.map(panelOf),
    },
    method: [
      "The jobs are the same as above.",
      "plainjob calls SQLite in each worker's own process, and keeps its finished jobs.",
      "It ran with `synchronous = FULL`. By default it does not sync each commit, and is faster.",
    ],
  };
}

export function besideDbos(result: BenchResult): Question {
  const steps = tableOf(result, "steps");
  const rows = rowsOf(steps, /caller/).map(
    ({ row, what }): Row => ({
      label: what,
      ours: { Host: readCell(steps, row, "Host"), Guest: readCell(steps, row, "Guest") },
      theirs: { DBOS: readCell(steps, row, "DBOS") },
      ratios: { "Guest vs. DBOS": readCell(steps, row, "Guest ÷ DBOS").median },
    }),
  );
  const rates = (row: Row) =>
    `With ${callersOf(row)}, a guest runs ${figure(row.ours.Guest)} steps per second, and DBOS runs ${figure(row.theirs.DBOS)}.`;
  return {
    name: "steps",
    heading: "How fast are steps compared with DBOS?",
    answer: [
      rates(rows[0]!),
      rates(rows.at(-1)!),
      `A guest ${lossesIn(rows, "Guest vs. DBOS", "DBOS")}.`,
    ],
    corner: "Steps per second",
    rows,
    chart: { title: "Steps per second (longer is better)", panels: rows.map(panelOf) },
    method: [
      `Each caller starts a job of ${noted(steps, /job of (\d+) steps/)} [steps](steps.md) and waits for its result.`,
      `DBOS ran the workflow without its queue, on Postgres ${noted(steps, /Postgres ([\d.]+)/)} with the default settings, which sync each commit.`,
    ],
  };
}

export function coldStart(result: BenchResult): Question {
  const jobs = tableOf(result, "jobs");
  const labels = [
    [/^Cold.*the first put/, "The first put"],
    [/^Cold.*a put/, "A typical put"],
    [/^Cold.*a lock/, "A typical lock"],
    [/^Cold.*handler/, "From adding a job to its handler"],
  ] as const;
  const rows = labels.map(([pattern, label]): Row => {
    const { row } = rowsOf(jobs, pattern)[0]!;
    const guest = readCell(jobs, row, "queue()");
    const theirs = { Valkey: readCell(jobs, row, bullmq) };
    return { label, ours: { Guest: guest }, theirs, ratios: { "Guest vs. Valkey": guest.ratio! } };
  });
  const [first, typical] = rows as [Row, Row];
  return {
    name: "cold-start",
    heading: "How fast are the first calls after a cold start?",
    answer: [
      `A new guest's first put takes ${figure(first.ours.Guest)} ms, compared with ${figure(first.theirs.Valkey)} ms on Valkey.`,
      `The next puts take ${figure(typical.ours.Guest)} ms each, compared with ${figure(typical.theirs.Valkey)} ms on Valkey.`,
      `A new guest ${lossesIn(rows, "Guest vs. Valkey", "Valkey")}.`,
    ],
    corner: "Milliseconds",
    rows,
    chart: {
      title: "Milliseconds in a new process (shorter is better)",
      panels: rows.map(panelOf),
    },
    method: [
      `A new process connects to a running store and makes ${noted(jobs, /at (\d+) a second/)} calls per second, so Node.js has not optimized its code yet.`,
      "An application with little traffic stays in this state.",
      "Valkey has `appendfsync always`, and runs the jobs with BullMQ.",
    ],
  };
}
