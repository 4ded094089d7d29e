import { ROOT } from "../tools/harness/index.ts";
import { JOBS, JOBS_HELP } from "./jobs/jobs.ts";
import { measureRows } from "./jobs/measure-rows.ts";
import { MACHINES_HELP, machines } from "./machines/machines.ts";
import { QUEUES, QUEUES_HELP } from "./queues/queues.ts";
import { REDIS_HELP, redis } from "./redis/redis.ts";
import { printScenario } from "./report/print.ts";
import { REPORT_HELP, report } from "./report/report.ts";
import { run } from "./run.ts";
import { scale } from "./scale/scale.ts";
import { ON_REQUEST, SCENARIOS, type ScenarioName } from "./scenarios/index.ts";
import { parseRun } from "./settings.ts";
import { STEPS_HELP, steps } from "./steps/steps.ts";

const names = Object.keys(SCENARIOS) as ScenarioName[];
const list = (named: readonly ScenarioName[]) =>
  named
    .map(
      (name) =>
        `  ${name.padEnd(20)} ${SCENARIOS[name].title}\n${" ".repeat(23)}baseline: ${SCENARIOS[name].beside}`,
    )
    .join("\n");

const help = `Runs benchmarks on this machine, each alongside a reference. Compare ratios between runs, not
absolute figures.

Usage: npm run bench -- [SCENARIO]… [options]
       npm run bench -- scale [--keys 10000,100000,1000000] [--repetitions N] [--dir PATH]
       npm run bench -- queues [ROW]… [options]
       npm run bench -- jobs [options]
       npm run bench -- steps [options]
       npm run bench -- machines [options]
       npm run bench -- redis [options]
       npm run bench -- report FILE… [--json FILE]

Default scenarios (size-start needs Linux and 25 GB of disk):
${list(names.filter((name) => !ON_REQUEST.includes(name)))}

Run only when named:
${list(ON_REQUEST)}

  --compare etcd       also measure the etcd in PATH (npm run etcd-reference builds 3.6), through the
                       npm client etcd3 and, with Go and golang-etcd-server-dev, through its own client
  --compare valkey     in one-machine, also measure the valkey-server in PATH, through ioredis
  --compare sqlite     in one-machine and size-start, also measure better-sqlite3. Install the packages
                       of both with: npm install --prefix bench/peers
  --etcd-load PROGRAM  use a prebuilt bench/systems/etcd-load
  --baseline PATH      in size-cached and import-time, also measure this built checkout of d-engine
  --gigabytes N        20 KB values in size-start (default 10)
  --million-keys N     small keys in size-start (default 10)
  --peer-share F       size-start measures all stores at this fraction of those sizes, and fills etcd
                       and SQLite no further (default 0.1)
  --keys N             keys in one-machine and size-cached (default 100000)
  --quick              run a smoke test, whose figures are meaningless
  --json FILE          write all results to FILE
  --repetitions N      repetitions per measurement (default 5)
  --seconds S          duration of one repetition (default 1)
  --callers 1,10,…     numbers of concurrent callers (default 1,10,100,1000)
  --value-bytes N      value size (default 256)
  --profile DIR        write a CPU profile of each d-engine process to DIR
  --dir PATH           scratch folder on the disk under test (default ./.bench)
  --help

scale     measures the cost of calls in stores of these sizes. Exits with 1 if a cost that should be
          constant grows with the store, or any cost grows faster than the number of keys.
${REPORT_HELP}

The commands below print a table each. --json FILE adds it to the run in FILE, or creates that file.
${QUEUES_HELP}
${JOBS_HELP}
${STEPS_HELP}
${MACHINES_HELP}
${REDIS_HELP}`;

async function main(args: readonly string[]): Promise<number> {
  if (args.includes("--help")) {
    console.log(help);
    return 0;
  }
  const [command, ...rest] = args;
  if (command === "scale") return await scale(rest);
  if (command === "queues") return await measureRows(QUEUES, rest);
  if (command === "jobs") return await measureRows(JOBS, rest);
  if (command === "steps") return await steps(rest);
  if (command === "redis") return await redis(rest);
  if (command === "machines") return await machines(rest);
  if (command === "report") return report(ROOT, rest);
  const result = await run(parseRun(args), printScenario);
  const failed = Object.keys(result.failures);
  if (failed.length > 0) console.log(`\nFAILED: ${failed.join(", ")}; see the errors above`);
  return failed.length === 0 ? 0 : 1;
}

/** Usage errors print one line. Other errors keep their stack trace. */
try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  const code = (error as { readonly code?: string }).code ?? "";
  if (!(error instanceof RangeError) && !code.startsWith("ERR_PARSE_ARGS")) throw error;
  console.error(`${(error as Error).message}; see --help`);
  process.exitCode = 2;
}
