import type { BenchResult } from "../../bench-result.ts";
import { noted, rowsOf, tableOf } from "../readings.ts";
import { callersOf, figure, lossesIn, panelOf, productRow, type Question } from "./question.ts";

const ours = { Host: "Host", Guest: "Guest" };
const theirs = {
  DBOS: "DBOS",
  "OpenWorkflow on Postgres": "OpenWorkflow, Postgres",
  "OpenWorkflow on SQLite": "OpenWorkflow, SQLite",
};

export function besideWorkflows(result: BenchResult): Question {
  const table = tableOf(result, "steps");
  const rows = rowsOf(table, /caller/).map(({ row, what }) =>
    productRow(table, row, what, { ours, theirs }),
  );
  const many = rows.at(-1)!;
  return {
    name: "steps",
    heading: "How fast are steps compared with workflow libraries?",
    answer: [
      `With ${callersOf(many)}, a guest runs ${figure(many.ours.Guest)} steps per second, and DBOS runs ${figure(many.theirs.DBOS)}.`,
      `A guest ${lossesIn(rows, "DBOS", "DBOS")}.`,
    ],
    corner: "Steps per second",
    rows,
    isByProduct: true,
    chart: { title: "Steps per second (longer is better)", panels: rows.map(panelOf) },
    method: [
      `Each caller starts a job of ${noted(table, /job of (\d+) steps/)} [steps](steps.md) and waits for its result.`,
      "A ratio compares the guest with its row.",
    ],
    settings: table.notes.filter((note) => /^(?:DBOS|OpenWorkflow)/.test(note)),
  };
}
