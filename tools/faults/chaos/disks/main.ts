import { parseArgs } from "node:util";
import { DISK_SCENARIOS } from "./every-scenario.js";
import { whyNot } from "./machine.js";
import type { DiskScenario } from "./scenario.js";

const help = `Runs node processes on file systems that are full, slow, failing or read-only, and reports
how they behave. Some scenarios need root and strace.

Usage: npm run disk-faults -- [options] [GROUP …]

Groups (default: all):
  io-errors       a write, sync, rename or read fails, or a bit flips
  disk-full       the disk runs out of space
  disk-drained    the store fills its disk, and data is deleted
  slow-disks      each sync takes seconds
  refused-starts  the directory is in use, read-only or in a newer format
  blocked-nodes   the disk, the event loop or the log pipe hangs

Options:
  --only TEXT  run only the scenarios whose names contain the text
  --json       print one JSON line per scenario
  --help

Exit codes: 0 all scenarios passed or were skipped, 1 a scenario failed, 2 bad arguments.`;

interface Outcome {
  readonly group: string;
  readonly name: string;
  readonly result: "passed" | "skipped" | "FAILED";
  readonly seconds: number;
  readonly seen: string;
}

async function outcomeOf({ group, name, needs, run }: DiskScenario): Promise<Outcome> {
  const startedMs = performance.now();
  const seconds = (): number => Math.round((performance.now() - startedMs) / 1_000);
  const reason = whyNot(needs);
  if (reason !== undefined) return { group, name, result: "skipped", seconds: 0, seen: reason };
  try {
    const seen = await run();
    return { group, name, result: "passed", seconds: seconds(), seen };
  } catch (error) {
    const seen = error instanceof Error ? error.message : String(error);
    return { group, name, result: "FAILED", seconds: seconds(), seen };
  }
}

function line({ group, name, result, seconds, seen }: Outcome): string {
  return `${group.padEnd(14)}  ${name.padEnd(42)} ${result}  ${String(seconds).padStart(3)} s  ${seen}`;
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      only: { type: "string", default: "" },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    console.log(help);
    return 0;
  }
  const unknown = positionals.find((name) => !DISK_SCENARIOS.some(({ group }) => group === name));
  if (unknown !== undefined) throw new RangeError(`unknown group "${unknown}"`);
  const groups = new Set(positionals);
  const chosen = DISK_SCENARIOS.filter(
    ({ group, name }) => (groups.size === 0 || groups.has(group)) && name.includes(values.only),
  );
  if (chosen.length === 0) throw new RangeError(`no scenario is named like "${values.only}"`);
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
