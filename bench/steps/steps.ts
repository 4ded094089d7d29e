import { chmodSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { AskedProcess } from "../asked-process.js";
import { type JobsResult, readBenchResult, writeBenchResult } from "../bench-result.js";
import { counted, medianRatio, summary } from "../jobs/job-rows.js";
import { cpuMicros } from "../machine/cpu-time.js";
import { disturbances, MachineWatch, processorCount } from "../machine/machine-watch.js";
import { startPostgres } from "../peers/postgres-server.js";
import { printTable } from "../report/print.js";
import { whole } from "../report/text.js";
import { positive } from "../settings.js";
import { createWorkspace } from "../workspace.js";
import { RESULT_BYTES, STEPS_PER_JOB, type StepRequest, type StepTarget } from "./step-requests.js";

export const STEPS_HELP = `steps     measures jobs with steps next to DBOS on the Postgres of this machine, and what sleeping jobs cost.
          It needs npm install --prefix bench/peers, takes --repetitions, --seconds and --dir, and:
  --json FILE          add the table to the results of a run in FILE
  --sleepers N         sleeping jobs (default 100000)`;

const callerCounts = [1, 8, 64];
/** In measurement periods. */
const periods = { warmUp: 4, settle: 20, rest: 30 };

const program = fileURLToPath(new URL("./step-process.js", import.meta.url));

type StepProcess = AskedProcess<StepRequest, number | undefined>;
type Settings = ReturnType<typeof parseSteps>;

/** Measures steps and prints the table. */
export async function steps(args: readonly string[]): Promise<number> {
  const settings = parseSteps(args);
  const { json } = settings;
  const run = json === undefined ? undefined : readBenchResult(json);
  using workspace = createWorkspace(settings.dir);
  // Postgres may run as another user.
  chmodSync(workspace.path, 0o755);
  const machine = new MachineWatch();
  const { rows, version } = await measureRates(workspace.path, settings);
  const disturbed = disturbances(machine.end(), processorCount());
  const method =
    `Each caller starts a job of ${STEPS_PER_JOB} steps, which return ${RESULT_BYTES} bytes, and waits for its result. ` +
    `DBOS runs the workflow directly, without its queue, on Postgres ${version} with the default settings, which sync each commit.`;
  const result: JobsResult = {
    title: "Steps of jobs",
    table: {
      header: ["Steps per second", "Host", "Guest", "DBOS", "Guest ÷ DBOS", "Target"],
      rows,
    },
    notes: [method, await measureSleep(workspace.path, settings)],
    disturbances: disturbed,
    losses: [],
  };
  printTable(result.table);
  for (const note of result.notes) console.log(note);
  for (const reason of disturbed) console.log(`Disturbed: ${reason}.`);
  if (json !== undefined && run !== undefined) writeBenchResult(json, { ...run, steps: result });
  return 0;
}

/** Ends its processes when it is disposed of, the last one first. */
class Processes implements AsyncDisposable {
  readonly #all: StepProcess[] = [];

  async open(name: string, target: StepTarget): Promise<StepProcess> {
    const child = new AskedProcess<StepRequest, number | undefined>(name, program);
    this.#all.unshift(child);
    await child.ask({ kind: "open", target });
    return child;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#all) await child.end();
  }
}

async function measureRates(folder: string, { repetitions, durationMs }: Settings) {
  await using postgres = await startPostgres(join(folder, "postgres"));
  await using processes = new Processes();
  const shared = { kind: "d-engine", folder: join(folder, "guest") } as const;
  await processes.open("host of the guest", shared);
  const subjects = [
    await processes.open("host", { kind: "d-engine", folder: join(folder, "host") }),
    await processes.open("guest", shared),
    await processes.open("DBOS", { kind: "dbos", url: postgres.url }),
  ];
  for (const subject of subjects)
    await subject.ask({ kind: "load", callers: 64, durationMs: periods.warmUp * durationMs });
  const rows: string[][] = [];
  for (const callers of callerCounts) {
    const rates = subjects.map((): number[] => []);
    for (let turn = 0; turn < repetitions; turn++) {
      for (const at of turn % 2 === 0 ? [0, 1, 2] : [2, 1, 0])
        rates[at]!.push((await subjects[at]!.ask({ kind: "load", callers, durationMs }))!);
    }
    const figures = rates.map((one) => summary(one, whole));
    const ratio = medianRatio(rates[1]!, rates[2]!).toFixed(1);
    rows.push([`${callers} caller${callers === 1 ? "" : "s"}`, ...figures, ratio, "2"]);
  }
  return { rows, version: postgres.version };
}

/** Compares an engine whose jobs all sleep with one whose worker has no jobs. */
async function measureSleep(folder: string, { sleepers, durationMs }: Settings): Promise<string> {
  await using processes = new Processes();
  const engines: StepProcess[] = [];
  for (const jobs of [sleepers, 0]) {
    const engine = await processes.open(`${jobs} sleepers`, {
      kind: "d-engine",
      folder: join(folder, `${jobs}`),
    });
    await engine.ask({ kind: "sleep", jobs });
    engines.push(engine);
  }
  await delay(periods.settle * durationMs);
  const restMs = periods.rest * durationMs;
  const [asleep, empty] = await Promise.all(
    engines.map(async (engine) => {
      const read = async () => [
        (await engine.ask({ kind: "revision" }))!,
        cpuMicros([engine.pid]) ?? Number.NaN,
      ];
      const before = await read();
      await delay(restMs);
      const after = await read();
      return `${after[0]! - before[0]!} revisions and ${(after[1]! - before[1]!) / 1000} ms of CPU`;
    }),
  );
  const what = `In ${restMs / 1000} s, an engine and its worker used ${asleep} with ${counted(sleepers)} sleeping jobs`;
  return `${what}, and ${empty} with none.`;
}

function parseSteps(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      dir: { type: "string", default: ".bench" },
      repetitions: { type: "string", default: "5" },
      seconds: { type: "string", default: "1" },
      sleepers: { type: "string", default: "100000" },
      json: { type: "string" },
    },
  });
  return {
    dir: values.dir,
    json: values.json,
    repetitions: Math.ceil(positive("repetitions", values.repetitions)),
    durationMs: 1000 * positive("seconds", values.seconds),
    sleepers: Math.ceil(positive("sleepers", values.sleepers)),
  };
}
