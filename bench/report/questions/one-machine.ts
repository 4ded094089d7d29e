import type { BenchResult } from "../../bench-result.js";
import { advantage, loadsOf, noted, read, scenarioOf } from "../readings.js";
import {
  callersOf,
  comparedTo,
  figure,
  labelOf,
  lastRow,
  lossesIn,
  panelOf,
  type Question,
  type Row,
} from "./question.js";

type Peer = "Valkey" | "SQLite";

export function besideRedis(result: BenchResult): Question {
  const rows = rowsBeside(result, "Valkey", /./);
  const version = noted(scenarioOf(result, "one-machine"), /Valkey ([\d.]+)/);
  return {
    ...shared(rows, "Valkey"),
    name: "redis",
    heading: "How fast is d-engine compared with Redis?",
    answer: [manyPuts(rows, "Valkey"), ...losses(rows, "Valkey")],
    method: [
      `Valkey ${version} ran with \`appendfsync always\` and was called through ioredis and redlock.`,
      "The Lock rows acquire and release a lock with `withLock`, which does not wait for the disk when it releases.",
      "The Redlock rows use our [redlock adapter](adapters.md), and in the last row all callers want the same lock.",
    ],
  };
}

export function besideSqlite(result: BenchResult): Question {
  const rows = rowsBeside(result, "SQLite", /^(?!redlock)/);
  const lone = lastRow(rows, /^Put, 1 caller$/);
  const loneSpeed = comparedTo("SQLite", lone.ratios["Host vs. SQLite"]!);
  return {
    ...shared(rows, "SQLite"),
    name: "sqlite",
    heading: "How fast is d-engine compared with SQLite?",
    answer: [
      `For a single caller's puts, the host is ${loneSpeed}: ${figure(lone.ours.Host)} per second against ${figure(lone.theirs.SQLite)}.`,
      manyPuts(rows, "SQLite"),
      losses(rows, "SQLite")[1],
    ],
    method: [
      "SQLite ran in the caller's process through better-sqlite3, in WAL mode with `synchronous = FULL`.",
      "SQLite commits each put separately, while d-engine syncs concurrent puts together.",
      "A lock in SQLite is an inserted row, and is never contended, because the calls are synchronous.",
    ],
  };
}

function rowsBeside(result: BenchResult, peer: Peer, pattern: RegExp): Row[] {
  return loadsOf(scenarioOf(result, "one-machine"), pattern, "perSecond").map((load) => ({
    label: labelOf(load.what.replace("withLock", "lock").replace("one lock", "contended lock")),
    ours: { Host: read(load, "host"), Guest: read(load, "guest") },
    theirs: { [peer]: read(load, peer) },
    ratios: {
      [`Host vs. ${peer}`]: advantage(load, "host", peer),
      [`Guest vs. ${peer}`]: advantage(load, "guest", peer),
    },
  }));
}

function shared(rows: readonly Row[], peer: Peer): Pick<Question, "corner" | "rows" | "chart"> {
  const title = `Operations per second, d-engine and ${peer} (longer is better)`;
  const charted = rows.filter(({ label }) => /^(?:Get|Put|Lock),/.test(label));
  return { corner: "Operations per second", rows, chart: { title, panels: charted.map(panelOf) } };
}

function manyPuts(rows: readonly Row[], peer: Peer): string {
  const row = lastRow(rows, /^Put/);
  const { ours, theirs } = row;
  return `With ${callersOf(row)}, the host makes ${figure(ours.Host)} puts per second, a guest ${figure(ours.Guest)}, and ${peer} ${figure(theirs[peer])}.`;
}

function losses(rows: readonly Row[], peer: Peer): [string, string] {
  return [
    `The host ${lossesIn(rows, `Host vs. ${peer}`, peer)}.`,
    `A guest ${lossesIn(rows, `Guest vs. ${peer}`, peer)}.`,
  ];
}
