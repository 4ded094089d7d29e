import { parseArgs } from "node:util";
import { type JobsResult, readBenchResult, writeBenchResult } from "../bench-result.js";
import { disturbances, MachineWatch, processorCount } from "../machine/machine-watch.js";
import { findValkey } from "../peers/valkey-server.js";
import { printTable } from "../report/print.js";
import { positive } from "../settings.js";
import { createWorkspace } from "../workspace.js";
import { backlogCost, groupCost } from "./claim-cost.js";
import { cold } from "./cold.js";
import { SUBJECTS, type Subject } from "./job-calls.js";
import type { JobRow, Measure, Shape } from "./job-rows.js";
import { latency } from "./latency.js";
import { memory } from "./memory.js";
import { recovery, valkeyRecovery } from "./recovery.js";
import { throughput } from "./throughput.js";

const DEFAULT_ROWS: Readonly<Record<string, Measure>> = {
  throughput,
  latency,
  cold,
  recovery,
  backlog: backlogCost,
  groups: groupCost,
  memory,
};
const ROWS = new Map(Object.entries({ ...DEFAULT_ROWS, "valkey-recovery": valkeyRecovery }));

const SUBJECT_NAMES = new Map<string, Subject>([
  ["queue", "queue()"],
  ["backend", "BullMQ backend"],
  ["valkey", "BullMQ on Valkey"],
  ["sqlite", "plainjob on SQLite"],
]);

const full = {
  repetitions: "5",
  seconds: "0.7",
  backlog: "1000000",
  shapes: "1x1,1x8,1x64,4x2,4x16",
};
const quick = { repetitions: "1", seconds: "0.05", backlog: "2000", shapes: "2x4" };

export const JOBS_HELP = `jobs      measures job queues next to BullMQ on the valkey-server or redis-server in PATH, and prints
          a table. Rows: ${Object.keys(DEFAULT_ROWS).join(", ")};
          valkey-recovery takes a minute and runs only when named. It takes --quick, --repetitions,
          --seconds (default ${full.seconds}), --profile and --dir, and:
  --json FILE          add the table to the results of a run in FILE
  --subjects A,B       any of ${[...SUBJECT_NAMES.keys()].join(", ")} (default all); sqlite is plainjob from
                       bench/peers, and runs only in throughput
  --shapes PxS,…       processes and slots of each, for throughput (default ${full.shapes})
  --backlog N          jobs in the large backlog (default ${full.backlog}); memory uses a tenth as many
                       jobs, and groups a hundredth as many groups`;

/** Measures the named rows and prints them. Returns exit code 1 if any of them failed. */
export async function jobs(args: readonly string[]): Promise<number> {
  const { rows, dir, json, ...settings } = parseJobs(args);
  const run = json === undefined ? undefined : readBenchResult(json);
  const valkey = findValkey();
  if (valkey === undefined && settings.subjects.includes("BullMQ on Valkey")) {
    throw new RangeError(
      "PATH has no valkey-server or redis-server; install one, or set --subjects",
    );
  }
  using workspace = createWorkspace(dir);
  const machine = new MachineWatch();
  const measured: JobRow[] = [];
  let hasFailed = false;
  for (const [name, measure] of rows) {
    const progress = (line: string) =>
      console.error(`${process.uptime().toFixed(0).padStart(5)} s  ${name}: ${line}`);
    progress("starting");
    const subjects = settings.subjects.filter(
      (one) => measure === throughput || one !== "plainjob on SQLite",
    );
    try {
      measured.push(
        ...(await measure({ ...settings, subjects, folder: workspace.path, progress })),
      );
    } catch (error) {
      // Continue, so that one failure does not waste the other rows.
      hasFailed = true;
      progress(`FAILED: ${error instanceof Error ? error.stack : error}`);
    }
  }
  const peer = valkey && `${valkey.program} ${valkey.version} ran with appendfsync always.`;
  const result = resultOf(measured, peer, disturbances(machine.end(), processorCount()));
  printTable(result.table);
  for (const note of result.notes) console.log(note);
  for (const reason of result.disturbances) console.log(`Disturbed: ${reason}.`);
  if (json !== undefined && run !== undefined) writeBenchResult(json, { ...run, jobs: result });
  return hasFailed ? 1 : 0;
}

function resultOf(
  measured: readonly JobRow[],
  peer: string | undefined,
  disturbances: readonly string[],
): JobsResult {
  const rows = measured.map(({ what, figures, target }) => [
    what,
    ...SUBJECTS.map((subject) => figures[subject] ?? "–"),
    target,
  ]);
  const losses = SUBJECTS.flatMap((subject) => {
    const lost = measured.flatMap(({ slower }) => slower?.[subject] ?? []);
    const where = `Job queues: \`${subject}\` is slower than BullMQ on Valkey`;
    return lost.length === 0 ? [] : [`${where} with ${lost.join(", ")} processes × slots.`];
  });
  const method =
    "Jobs have 256 bytes and an empty handler. Each store but SQLite has a process of its own. " +
    "Cold rows are the first calls of new processes, at 20 a second; all others are warm.";
  return {
    title: "Job queues",
    table: { header: ["Measurement", ...SUBJECTS, "Target"], rows },
    notes: [method, ...(peer === undefined ? [] : [peer])],
    disturbances,
    losses,
  };
}

function parseJobs(args: readonly string[]) {
  const text = { type: "string" } as const;
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      quick: { type: "boolean", default: false },
      subjects: { ...text, default: [...SUBJECT_NAMES.keys()].join(",") },
      dir: { ...text, default: ".bench" },
      repetitions: text,
      seconds: text,
      shapes: text,
      backlog: text,
      profile: text,
      json: text,
    },
  });
  const given = { ...(values.quick ? quick : full), ...values };
  const names = positionals.length > 0 ? positionals : Object.keys(DEFAULT_ROWS);
  return {
    rows: names.map((name) => [name, choose("row", ROWS, name)] as const),
    dir: given.dir,
    json: given.json,
    subjects: given.subjects.split(",").map((name) => choose("subject", SUBJECT_NAMES, name)),
    repetitions: Math.ceil(positive("repetitions", given.repetitions)),
    durationMs: 1000 * positive("seconds", given.seconds),
    shapes: given.shapes.split(",").map(parseShape),
    backlog: Math.ceil(positive("backlog", given.backlog)),
    profileDir: given.profile,
  };
}

function choose<Value>(what: string, known: ReadonlyMap<string, Value>, name: string): Value {
  const value = known.get(name);
  if (value !== undefined) return value;
  throw new RangeError(`unknown ${what} ${name}; choose from ${[...known.keys()].join(", ")}`);
}

function parseShape(text: string): Shape {
  const match = /^([1-9]\d*)x([1-9]\d*)$/.exec(text);
  if (match === null) throw new RangeError(`--shapes must look like 4x16, got "${text}"`);
  return { processes: Number(match[1]), slots: Number(match[2]) };
}
