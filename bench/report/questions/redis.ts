import type { BenchResult } from "../../bench-result.ts";
import { noted, readCell, rowsOf, tableOf } from "../readings.ts";
import { figure, type Question, type Row } from "./question.ts";

export function messagesBesideRedis(result: BenchResult): Question {
  const table = tableOf(result, "redis");
  const rows = rowsOf(table, /./).map(({ row, what }): Row => {
    const [host, guest] = [readCell(table, row, "Host"), readCell(table, row, "Guest")];
    return {
      label: what,
      ours: { Host: host, Guest: guest },
      theirs: { Valkey: readCell(table, row, "Valkey") },
      ratios: { "Host vs. Valkey": host.ratio!, "Guest vs. Valkey": guest.ratio! },
    };
  });
  const [delay, fanOut] = rows as [Row, Row];
  return {
    name: "messages",
    heading: "How fast are channels and the ioredis adapter?",
    answer: [
      `A message from one guest to another takes ${figure(delay.ours.Guest)} µs, and ${figure(delay.theirs.Valkey)} µs through Valkey.`,
      `Ten subscribers get ${figure(fanOut.ours.Guest)} messages per second, and ${figure(fanOut.theirs.Valkey)} through Valkey.`,
    ],
    corner: "Test",
    rows,
    method: [
      "The host or a guest publishes, and the subscribers are in another guest.",
      `Values have ${noted(table, /Values have (\d+) bytes/)} bytes.`,
      "The delay is half of a round trip.",
      "The subscribers of one process share a connection to d-engine, whereas each has its own to Valkey.",
      "One caller sends the pipelines, through ioredis or through our adapter.",
    ],
  };
}
