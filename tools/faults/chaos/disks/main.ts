import { parseArgs } from "node:util";
import { DISK_SCENARIOS } from "./every-scenario.js";
import { whyNot } from "./machine.js";
import type { DiskScenario } from "./scenario.js";

const help = `Runs nodes as processes on file systems that are full, slow, broken or read-only, and on logs that
nobody reads, and says what was seen. Some scenarios need root and Debian's strace.

Usage: npm run disk-faults -- [options] [NUMBER …]

  NUMBER …  scenarios of these numbers only (55, 56, 57, 59, 75)
  --json    one line of JSON for each scenario
  --help

Exit codes: 0 all is as promised, or was skipped, which is said; 1 not so; 2 wrong arguments.`;

interface Outcome {
  readonly number: number;
  readonly name: string;
  readonly result: "passed" | "skipped" | "FAILED";
  readonly seconds: number;
  readonly seen: string;
}

async function outcomeOf({ number, name, needs, run }: DiskScenario): Promise<Outcome> {
  const startedMs = performance.now();
  const seconds = (): number => Math.round((performance.now() - startedMs) / 1_000);
  const reason = whyNot(needs);
  if (reason !== undefined) return { number, name, result: "skipped", seconds: 0, seen: reason };
  try {
    const seen = await run();
    return { number, name, result: "passed", seconds: seconds(), seen };
  } catch (error) {
    const seen = error instanceof Error ? error.message : String(error);
    return { number, name, result: "FAILED", seconds: seconds(), seen };
  }
}

function line({ number, name, result, seconds, seen }: Outcome): string {
  return `${number}  ${name.padEnd(42)} ${result}  ${String(seconds).padStart(3)} s  ${seen}`;
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    console.log(help);
    return 0;
  }
  const numbers = new Set(positionals.map(Number));
  const chosen = DISK_SCENARIOS.filter(({ number }) => numbers.size === 0 || numbers.has(number));
  if (chosen.length === 0) throw new RangeError(`no scenario has the number ${positionals}`);
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
  let failed = 0;
  for (const scenario of chosen) {
    const outcome = await outcomeOf(scenario);
    console.log(values.json ? JSON.stringify(outcome) : line(outcome));
    if (outcome.result === "FAILED") failed += 1;
  }
  return failed === 0 ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`${error instanceof Error ? error.message : String(error)}; see --help`);
  process.exitCode = 2;
}
