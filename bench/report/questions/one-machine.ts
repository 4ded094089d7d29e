import type { BenchResult } from "../../bench-result.ts";
import { advantage, loadsOf, noted, read, scenarioOf } from "../readings.ts";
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
} from "./question.ts";

const [toValkey, toSqlite] = ["Guest vs. Valkey", "Host vs. SQLite"];

/** Compares like with like: a guest calls a server, and the host has the store in its process. */
export function besideStores(result: BenchResult): Question {
  const scenario = scenarioOf(result, "one-machine");
  const rows = loadsOf(scenario, /./, "perSecond").map((load): Row => {
    const hasSqlite = !load.what.startsWith("redlock");
    return {
      label: labelOf(load.what.replace("withLock", "lock").replace("one lock", "contended lock")),
      ours: { Host: read(load, "host"), Guest: read(load, "guest") },
      theirs: { Valkey: read(load, "Valkey"), ...(hasSqlite && { SQLite: read(load, "SQLite") }) },
      ratios: {
        [toValkey]: advantage(load, "guest", "Valkey"),
        ...(hasSqlite && { [toSqlite]: advantage(load, "host", "SQLite") }),
      },
    };
  });
  const [lone, many] = [lastRow(rows, /^Put, 1 caller$/), lastRow(rows, /^Put/)];
  return {
    name: "keys",
    heading: "How fast are keys and locks compared with Redis and SQLite?",
    answer: [
      `With ${callersOf(many)}, the host makes ${figure(many.ours.Host)} puts per second, a guest ${figure(many.ours.Guest)}, and Valkey ${figure(many.theirs.Valkey)}.`,
      `A guest ${lossesIn(rows, toValkey, "Valkey")}.`,
      `For a single caller's puts, the host is ${comparedTo("SQLite", lone.ratios[toSqlite]!)}: ${figure(lone.ours.Host)} per second against ${figure(lone.theirs.SQLite)}.`,
    ],
    corner: "Operations per second",
    rows,
    chart: {
      title: "Operations per second (longer is better)",
      panels: rows.filter(({ label }) => /^(?:Get|Put|Lock),/.test(label)).map(panelOf),
    },
    method: [
      "The Lock rows acquire and release a lock with `withLock`, which does not wait for the disk when it releases.",
      "The Redlock rows use our [redlock adapter](adapters.md), and in the last row all callers want the same lock.",
    ],
    settings: [
      `Valkey ${noted(scenario, /Valkey ([\d.]+)/)} ran with \`appendfsync always\` and was called through ioredis and redlock.`,
      "SQLite ran in the caller's process through better-sqlite3, in WAL mode with `synchronous = FULL`. It commits each put separately, while d-engine syncs concurrent puts together. Its lock is an inserted row, and is never contended, because the calls are synchronous.",
    ],
  };
}
