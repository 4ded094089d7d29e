import type { BenchResult } from "../../bench-result.ts";
import { noted, readCell, rowsOf, tableOf } from "../readings.ts";
import { figure, type Question, type Row } from "./question.ts";

const peers = ["BullMQ", "BullMQ with WAITAOF", "DBOS"];

export function onThreeMachines(result: BenchResult): Question {
  const table = tableOf(result, "machines");
  const rows = rowsOf(table, /jobs/i).map(({ row, what }): Row => {
    const theirs = peers.map((peer) => [peer, readCell(table, row, peer)] as const);
    return {
      label: what,
      ours: { "d-engine": readCell(table, row, "d-engine") },
      theirs: Object.fromEntries(theirs),
      ratios: Object.fromEntries(theirs.map(([peer, { ratio }]) => [`vs. ${peer}`, ratio!])),
    };
  });
  const [empty, withSteps] = rows as [Row, Row];
  return {
    name: "machines",
    heading: "How fast are jobs on three machines?",
    answer: [
      `d-engine runs ${figure(empty.ours["d-engine"])} empty jobs per second, and BullMQ runs ${figure(empty.theirs.BullMQ)}.`,
      `With five steps, d-engine runs ${figure(withSteps.ours["d-engine"])} jobs per second, and DBOS runs ${figure(withSteps.theirs.DBOS)}.`,
    ],
    corner: "Jobs per second",
    rows,
    method: [
      `Each of three processes runs a worker and ${noted(table, /(\d+) producers/)} callers that add jobs.`,
      "All share one machine, so the figures include no network delay.",
      "d-engine and Postgres acknowledge a write once two disks have it.",
      "Valkey waits for one disk, so a failover can lose jobs.",
      "With `WAITAOF`, BullMQ also waits for a replica after each add and each step.",
      "A step in BullMQ is a call of `updateData`.",
    ],
  };
}
