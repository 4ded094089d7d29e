import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { type CrowdReport, runCrowd } from "./run-crowd.js";

const p99MsMax = 50;
const help = `Puts callers of every kind on three processes with many keys: small puts, ranges, pages,
transactions, large deletions, watches, a caller that never reads its answers, a follower that is
away for a third of the time. No leader may change, and small puts stay fast.
Each second has 100 small puts, 20 ranges, counts and transactions, up to 10 pages of 1,000 keys, and up
to 400 keys that are written and deleted at once later, which 25 watches hear of. All of it together takes
about half of two cores.

Usage: npm run crowd -- [options]

  --keys N      (default 1000000)
  --minutes N   (default 10)
  --dir PATH    where the data goes; removed at the end (default ./.chaos)
  --json        the report as JSON on stdout
  --help

Exit codes: 0 no leader changed and 99 of 100 small puts took less than ${p99MsMax} ms; 1 not so; 2 wrong
arguments.`;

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
    console.log(`${role.padEnd(8)} ${calls} calls; median, p99 and longest: ${times} ms`);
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
