import { randomInt } from "node:crypto";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { type FailoverReport, runFailover } from "./run-failover.js";
import type { Distribution } from "./statistics.js";

const medianMax = 1.8;
const p99Max = 2.5;
const printedMax = 10;
const help = `Repeatedly stops the leader of three node processes under load, and measures the time until
the next acknowledged write. Verifies every acknowledged write at the end.

Usage: npm run failover -- [options]

  --kills N                kill -9 the leader N times (default 200)
  --stops N                send SIGTERM instead
  --election-timeout-ms N  the nodes' election timeout (default 1000)
  --clients N              number of clients, each with several writers (default 4)
  --seed N                 repeat a run's timing (default: random, printed)
  --dir PATH               data folder, kept after a failure (default ./.chaos)
  --json                   print the report as JSON
  --help

Exit codes: 0 no write was lost and outages stayed within ${medianMax} election timeouts (median)
and ${p99Max} (p99), 1 otherwise, 2 bad arguments.`;

function parse() {
  const { values } = parseArgs({
    options: {
      kills: { type: "string", default: "200" },
      stops: { type: "string" },
      "election-timeout-ms": { type: "string", default: "1000" },
      clients: { type: "string", default: "4" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      dir: { type: "string", default: ".chaos" },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const { stops, json, dir } = values;
  return {
    how: stops === undefined ? "kill" : "stop",
    times: stops === undefined ? positive("kills", values.kills) : positive("stops", stops),
    electionTimeoutMs: positive("election-timeout-ms", values["election-timeout-ms"]),
    clients: positive("clients", values.clients),
    seed: positive("seed", values.seed),
    json,
    dir,
  } as const;
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new RangeError(`--${name} must be a positive integer, got "${text}"`);
}

function print(report: FailoverReport): void {
  const { outageMs, outage, outages: _, electedMs, violations, ...figures } = report;
  for (const [name, value] of Object.entries(figures)) console.log(`${name.padEnd(18)} ${value}`);
  const line = (name: string, { median, p99, max }: Distribution, digits: number): void => {
    const [a, b, c] = [median, p99, max].map((value) => value.toFixed(digits));
    console.log(`${name.padEnd(18)} median ${a}, p99 ${b}, max ${c}`);
  };
  line("outage, ms", outageMs, 0);
  line("outage, timeouts", outage, 2);
  line("next leader, ms", electedMs, 0);
  for (const violation of violations.slice(0, printedMax)) console.log(`FOUND: ${violation}`);
  if (violations.length > printedMax) console.log(`and ${violations.length - printedMax} more`);
}

function isWithinTargets({ how, outage, violations }: FailoverReport): boolean {
  if (violations.length > 0) return false;
  return how === "stop" || (outage.median < medianMax && outage.p99 < p99Max);
}

async function main(settings: NonNullable<ReturnType<typeof parse>>): Promise<number> {
  console.error(`seed ${settings.seed}`);
  const report = await runFailover({
    ...settings,
    writersPerClient: 2,
    root: join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..", ".."),
    folder: join(resolve(settings.dir), `failover-${settings.seed}-pid-${process.pid}`),
    progress: (line) => console.error(line),
  });
  if (settings.json) console.log(JSON.stringify(report));
  else print(report);
  return isWithinTargets(report) ? 0 : 1;
}

await runProgram({ help, parse, main });
