import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { type CrowdReport, runCrowd } from "./run-crowd.js";

const p99MsMax = 50;
const help = `Runs a mixed load against three node processes with many keys, and checks that the leader
stays and small puts remain fast. One client never reads its responses, and one follower is down
for a third of the run.

Each second brings 100 small puts, 20 ranges, counts and transactions, up to 10 pages of 1,000 keys,
and up to 400 keys that 25 watches follow and a range delete later removes. This takes about half
of a two-core machine.

Usage: npm run crowd -- [options]

  --keys N      number of keys (default 1000000)
  --minutes N   duration (default 10)
  --dir PATH    data folder, removed at the end (default ./.chaos)
  --json        print the report as JSON
  --help

Exit codes: 0 no leader change and small puts had a p99 below ${p99MsMax} ms, 1 otherwise,
2 bad arguments.`;

function parse() {
  const { values } = parseArgs({
    options: {
      keys: { type: "string", default: "1000000" },
      minutes: { type: "string", default: "10" },
      dir: { type: "string", default: ".chaos" },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const { dir, json } = values;
  return {
    keys: positive("keys", values.keys),
    minutes: positive("minutes", values.minutes),
    folder: resolve(dir, `crowd-${process.pid}`),
    json,
  } as const;
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new RangeError(`--${name} must be a number above 0, got "${text}"`);
}

function print({ elections, callers, problems }: CrowdReport): void {
  console.log(`elections: ${elections}`);
  for (const { role, calls, failed, failures, p50Ms, p99Ms, maxMs } of callers) {
    const times = [p50Ms, p99Ms, maxMs].map((ms) => ms.toFixed(1)).join(", ");
    console.log(`${role.padEnd(8)} ${calls} calls; median, p99 and max: ${times} ms`);
    if (failed > 0) console.log(`         ${failed} failed: ${failures.join("; ")}`);
  }
  for (const problem of problems) console.log(problem);
}

await runProgram({
  help,
  parse,
  main: async ({ json, ...settings }) => {
    const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..", "..");
    const progress = (line: string) => console.error(line);
    const report = await runCrowd({ ...settings, root, progress });
    if (json) console.log(JSON.stringify(report));
    else print(report);
    const puts = report.callers.find(({ role }) => role === "put");
    const areFast = puts !== undefined && puts.failed === 0 && puts.p99Ms < p99MsMax;
    return areFast && report.elections === 0 && report.problems.length === 0 ? 0 : 1;
  },
});
