#!/usr/bin/env node
/** Command-line tool that checks a recorded history for linearizability. */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { parseHistory } from "./checkers/history-file.ts";
import {
  checkHistory,
  type HistoryVerdict,
  LINEARIZABILITY_DEFAULTS,
} from "./checkers/linearizability.ts";

const usage = `Checks whether a recorded history is linearizable.

Usage: npm run faults -- check-history FILE [options]
  --answered-min N  minimum number of completed operations (${LINEARIZABILITY_DEFAULTS.answeredMin})
  --writes-min N    minimum number of acknowledged writes (${LINEARIZABILITY_DEFAULTS.writesMin})
  --reads-min N     minimum number of completed reads (${LINEARIZABILITY_DEFAULTS.readsMin})
  --steps-max N     search step limit per key (${LINEARIZABILITY_DEFAULTS.stepsMaxPerKey})
  --json            print one JSON object

Exit codes: 0  linearizable
            1  a violation
            2  unreadable file or invalid arguments
            3  undecided, or too few operations`;

const exitCodes = { ok: 0, violation: 1, undecided: 3, tooFew: 3 } as const;

function main(): number {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      json: { type: "boolean", default: false },
      "answered-min": { type: "string" },
      "writes-min": { type: "string" },
      "reads-min": { type: "string" },
      "steps-max": { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    console.log(usage);
    return exitCodes.ok;
  }
  const file = positionals[0];
  if (file === undefined || positionals.length > 1) {
    throw new Error("expected exactly one history file");
  }
  const defaults = LINEARIZABILITY_DEFAULTS;
  const startedMs = performance.now();
  const verdict = checkHistory(parseHistory(readFileSync(file, "utf8")), {
    answeredMin: count(values["answered-min"], defaults.answeredMin),
    writesMin: count(values["writes-min"], defaults.writesMin),
    readsMin: count(values["reads-min"], defaults.readsMin),
    stepsMaxPerKey: count(values["steps-max"], defaults.stepsMaxPerKey),
  });
  const tookMs = Math.round(performance.now() - startedMs);
  console.log(values.json ? JSON.stringify({ ...verdict, tookMs }) : report(verdict, tookMs));
  return exitCodes[verdict.kind];
}

function report(verdict: HistoryVerdict, tookMs: number): string {
  const { operations, keys, answered, writes, reads, unknown, failed } = verdict.counts;
  const summary =
    `${operations} operations on ${keys} keys in ${tookMs} ms: ${answered} answered ` +
    `(${writes} writes, ${reads} reads), ${unknown} unknown, ${failed} refused`;
  switch (verdict.kind) {
    case "ok":
      return `ok: linearizable\n${summary}`;
    case "violation":
      return `VIOLATION\n${verdict.explanation}\n${summary}`;
    case "undecided":
      return `UNDECIDED\n${verdict.explanation}\n${summary}`;
    case "tooFew":
      return `TOO FEW\n${verdict.explanation}\n${summary}`;
  }
}

function count(text: string | undefined, otherwise: number): number {
  if (text === undefined) return otherwise;
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0)
    throw new Error(`expected a non-negative integer, got ${text}`);
  return value;
}

try {
  process.exitCode = main();
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exitCode = 2;
}
