import { randomInt } from "node:crypto";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { type CrashTestReport, runCrashTest } from "./run.js";

const printedMax = 10;
const help = `Kills a node with SIGKILL at random moments during writes, and checks after each restart that
every acknowledged write is present and no refused write is. Every second kill is aimed at a new page
file, a root, a deletion, the end of a cleaning, or the conversion from format 1.

Usage: npm run crash-test -- [options]

  --rounds N     minimum number of kills under load (default 100)
  --callers N    number of concurrent writes (default 24)
  --seed N       repeat a run's workload and timing (default: random, printed)
  --dir PATH     data folder, kept after a failure (default ./.crash-test)
  --sabotage     erase the end of the log after each kill; the run must then fail
  --json         print the report as JSON
  --help

Exit codes: 0 passed, 1 a guarantee was broken or the run covered too little, 2 bad arguments.`;

interface Settings {
  readonly rounds: number;
  readonly callers: number;
  readonly seed: number;
  readonly dir: string;
  readonly sabotage: boolean;
  readonly json: boolean;
}

function parse(): Settings | undefined {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "100" },
      callers: { type: "string", default: "24" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      dir: { type: "string", default: ".crash-test" },
      sabotage: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  return {
    ...values,
    rounds: positive("rounds", values.rounds),
    callers: positive("callers", values.callers),
    seed: positive("seed", values.seed),
  };
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new RangeError(`--${name} must be a positive integer, got "${text}"`);
}

function print(report: CrashTestReport): void {
  const { violations, aimed, ...figures } = report;
  for (const [name, value] of Object.entries(figures)) console.log(`${name.padEnd(14)} ${value}`);
  console.log(
    `${"aimed".padEnd(14)} ${Object.entries(aimed)
      .map((entry) => entry.join(" "))
      .join(", ")}`,
  );
  for (const violation of violations.slice(0, printedMax)) console.log(`FOUND: ${violation}`);
  if (violations.length > printedMax) console.log(`and ${violations.length - printedMax} more`);
  console.log(
    violations.length === 0
      ? "nothing acknowledged is missing, nothing refused is present"
      : `FAILED; repeat with --seed ${report.seed} --rounds ${report.rounds}`,
  );
}

async function main({ json, dir, ...settings }: Settings): Promise<number> {
  console.error(`seed ${settings.seed}`);
  const report = await runCrashTest({
    ...settings,
    folder: join(resolve(dir), `seed-${settings.seed}-pid-${process.pid}`),
    progress: (line) => console.error(line),
  });
  if (json) console.log(JSON.stringify(report));
  else print(report);
  return report.violations.length === 0 ? 0 : 1;
}

/** Exits with a one-line message on bad arguments. */
function parseOrExit(): Settings | undefined {
  try {
    return parse();
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}; see --help`);
    process.exit(2);
  }
}

const settings = parseOrExit();
if (settings === undefined) console.log(help);
else process.exitCode = await main(settings);
