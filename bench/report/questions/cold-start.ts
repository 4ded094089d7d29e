import type { BenchResult } from "../../bench-result.ts";
import { noted, readCell, rowsOf, tableOf } from "../readings.ts";
import { figure, lossesIn, type Question, type Row } from "./question.ts";

const bullmq = "BullMQ on Valkey";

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
    method: [
      `A new process connects to a running store and makes ${noted(jobs, /at (\d+) a second/)} calls per second, so Node.js has not optimized its code yet.`,
      "An application with little traffic stays in this state.",
      "Valkey has `appendfsync always`, and runs the jobs with BullMQ.",
    ],
  };
}
