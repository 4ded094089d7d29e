import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type BenchResult, readBenchResult } from "./bench-result.ts";
import { type Change, compareResults } from "./judge/regress.ts";
import { printTable } from "./report/print.ts";
import { changeTable } from "./report/verdict-table.ts";
import { run } from "./run.ts";
import { parseRun, RUN_OPTIONS } from "./settings.ts";

const releases = "bench/results";

const howToGetOne = `No baseline found in ${releases}. On an otherwise idle machine, run

  npm run bench -- --compare etcd --json ${releases}/VERSION.json

and commit the file with the release, or pass a baseline with --against FILE.`;

/** Compares a run with the last release's results, and returns the exit code. */
export async function regress(root: string, args: readonly string[]): Promise<number> {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: { ...RUN_OPTIONS, against: { type: "string" } },
  });
  const path = values.against ?? newestRelease(join(root, releases));
  if (path === undefined) {
    console.error(howToGetOne);
    return 2;
  }
  const before = readBenchResult(path);
  const [measured] = positionals;
  const after =
    measured?.endsWith(".json") === true
      ? readBenchResult(measured)
      : await measureNow(before, withoutAgainst(args), positionals.length > 0);
  const changes = compareResults(before, after);
  if (changes.length === 0)
    throw new RangeError(`${path} has no measurements in common with this run`);
  if (before.isQuick || after.isQuick) {
    console.log("UNDECIDED: a --quick run is only a smoke test");
    return 3;
  }
  return report(path, changes);
}

/** Runs the named scenarios, or else the default scenarios that the release's results have. */
async function measureNow(
  before: BenchResult,
  args: readonly string[],
  areNamed: boolean,
): Promise<BenchResult> {
  const settings = parseRun(args);
  const scenarios = areNamed
    ? settings.scenarios
    : settings.scenarios.filter((name) => name in before.scenarios);
  return await run({ ...settings, scenarios }, () => undefined);
}

function withoutAgainst(args: readonly string[]): string[] {
  const at = args.indexOf("--against");
  const rest = at < 0 ? args : [...args.slice(0, at), ...args.slice(at + 2)];
  return rest.filter((arg) => !arg.startsWith("--against="));
}

function report(path: string, changes: readonly Change[]): number {
  const changed = changes.filter(({ verdict }) => verdict !== "same");
  if (changed.length > 0) printTable(changeTable(changed));
  const slower = changed.filter(({ verdict }) => verdict === "slower");
  const sure = slower.filter(({ isDisturbed }) => !isDisturbed);
  const counted = `of ${changes.length} ratios, compared with ${path}`;
  if (sure.length > 0) {
    console.log(`\nSLOWER: ${sure.length} ${counted}`);
    return 1;
  }
  if (changes.some(({ isDisturbed }) => isDisturbed)) {
    const seen = `${slower.length} slower`;
    console.log(`\nUNDECIDED: the machine was busy during one of the runs; ${seen} ${counted}`);
    return 3;
  }
  console.log(`\nNOT SLOWER: none ${counted}`);
  return 0;
}

/** Sorts by version, so that `0.10.0.json` is newer than `0.9.0.json`. */
export function newestRelease(folder: string): string | undefined {
  if (!existsSync(folder)) return undefined;
  const files = readdirSync(folder).filter((name) => /^[\d.]+\.json$/.test(name));
  const [newest] = files.sort((a, b) => b.localeCompare(a, "en", { numeric: true }));
  return newest === undefined ? undefined : join(folder, newest);
}
