import { chmodSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { AskedProcess } from "../asked-process.ts";
import { counted, medianRatio, summary } from "../jobs/job-rows.ts";
import { cpuMicros } from "../machine/cpu-time.ts";
import { MachineWatch } from "../machine/machine-watch.ts";
import { finishTable, openSavedRun } from "../own-table.ts";
import { peerVersion } from "../peers/peer-packages.ts";
import { startPostgres } from "../peers/postgres-server.ts";
import { times, whole } from "../report/text.ts";
import { positive } from "../settings.ts";
import { createWorkspace } from "../workspace.ts";
import { RESULT_BYTES, STEPS_PER_JOB, type StepRequest, type StepTarget } from "./step-requests.ts";

export const STEPS_HELP = `steps     measures jobs with steps next to DBOS and OpenWorkflow, and what sleeping jobs cost. It needs
          Postgres and npm install --prefix bench/peers. It takes --repetitions, --seconds, --dir, --json, and:
  --sleepers N         sleeping jobs (default 100000)`;

const callerCounts = [1, 8, 64];
/** In measurement periods. */
const periods = { warmUp: 4, settle: 20, rest: 30 };

const program = fileURLToPath(new URL("./step-process.ts", import.meta.url));

type StepProcess = AskedProcess<StepRequest, number | undefined>;
type Settings = ReturnType<typeof parseSteps>;

/** Measures steps and prints the table. */
export async function steps(args: readonly string[]): Promise<number> {
  const settings = parseSteps(args);
  const saved = openSavedRun(settings.json, false);
  using workspace = createWorkspace(settings.dir);
  // Postgres may run as another user.
  chmodSync(workspace.path, 0o755);
  const machine = new MachineWatch();
  const { table, version } = await measureRates(workspace.path, settings);
  const notes = [
    `Each caller starts a job of ${STEPS_PER_JOB} steps, which return ${RESULT_BYTES} bytes, and waits for its result. A ratio is the guest's rate divided by that of its column.`,
    `DBOS ${peerVersion("@dbos-inc/dbos-sdk")} ran the workflow without its queue, on Postgres ${version} with the default settings, which sync each commit.`,
    `OpenWorkflow ${peerVersion("openworkflow")} ran on the same Postgres, and on SQLite in the caller's process. Both sync each commit. A new run waits for the worker's next poll, but we did not wait for the slower poll of \`result()\`.`,
    await measureSleep(workspace.path, settings),
  ];
  finishTable("steps", { title: "Steps of jobs", table, notes, machine }, { saved });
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
  const sqlite = { kind: "sqlite", folder: mkdtempSync(join(folder, "sqlite-")) } as const;
  const targets: Record<string, StepTarget> = {
    Host: { kind: "d-engine", folder: join(folder, "host") },
    Guest: shared,
    DBOS: { kind: "dbos", url: postgres.url },
    "OpenWorkflow on Postgres": {
      kind: "openworkflow",
      store: { kind: "postgres", url: postgres.defaultUrl },
    },
    "OpenWorkflow on SQLite": { kind: "openworkflow", store: sqlite },
  };
  const subjects: StepProcess[] = [];
  for (const [name, target] of Object.entries(targets))
    subjects.push(await processes.open(name, target));
  for (const subject of subjects)
    await subject.ask({ kind: "load", callers: 64, durationMs: periods.warmUp * durationMs });
  const rows: string[][] = [];
  for (const callers of callerCounts) {
    const rates = new Map(subjects.map(({ name }) => [name, [] as number[]]));
    for (let turn = 0; turn < repetitions; turn++) {
      for (const subject of turn % 2 === 0 ? subjects : subjects.toReversed())
        rates.get(subject.name)!.push((await subject.ask({ kind: "load", callers, durationMs }))!);
    }
    const cells = [...rates].map(([name, own]) => {
      const ratio = ` (${times(medianRatio(rates.get("Guest")!, own))}×)`;
      return summary(own, whole) + (targets[name]!.kind === "d-engine" ? "" : ratio);
    });
    rows.push([`${callers} caller${callers === 1 ? "" : "s"}`, ...cells, "2× DBOS"]);
  }
  const header = ["Steps per second", ...Object.keys(targets), "Target"];
  return { table: { header, rows }, version: postgres.version };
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
