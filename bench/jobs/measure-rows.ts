/** The command line and the loop that `bench queues` and `bench jobs` share. */
import { chmodSync } from "node:fs";
import { parseArgs } from "node:util";
import { MachineWatch } from "../machine/machine-watch.ts";
import { finishTable, openSavedRun } from "../own-table.ts";
import { NOT_MEASURED } from "../report/readings.ts";
import { builtCheckout, positive } from "../settings.ts";
import { createWorkspace } from "../workspace.ts";
import type { JobRow, Measure, Shape } from "./job-rows.ts";
import { missingFor, SUBJECTS, type Subject, settingsOf, TRAITS } from "./subjects.ts";

/** A table that has a column for each subject. */
export interface RowsCommand {
  readonly name: "queues" | "jobs";
  readonly title: string;
  readonly subjects: readonly Subject[];
  readonly rows: Readonly<Record<string, Measure>>;
  readonly method: string;
}

export const ROW_DEFAULTS = {
  repetitions: "5",
  seconds: "0.7",
  shapes: "1x1,1x8,4x16",
};
const quick = { repetitions: "1", seconds: "0.05", shapes: "2x4" };

/** Measures the named rows and prints them. Returns exit code 1 if any of them failed. */
export async function measureRows(command: RowsCommand, args: readonly string[]): Promise<number> {
  const { rows, dir, json, ...settings } = parseRows(command, args);
  const { subjects } = settings;
  for (const subject of subjects) {
    const missing = missingFor(subject).join(" and ");
    if (missing !== "")
      throw new RangeError(`${subject} needs ${missing}; install that, or set --subjects`);
  }
  const saved = openSavedRun(json, settings.isQuick);
  using workspace = createWorkspace(dir);
  // Postgres may run as another user.
  chmodSync(workspace.path, 0o755);
  const machine = new MachineWatch();
  const measured: JobRow[] = [];
  let hasFailed = false;
  for (const [name, measure] of rows) {
    const progress = (line: string) =>
      console.error(`${process.uptime().toFixed(0).padStart(5)} s  ${name}: ${line}`);
    progress("starting");
    try {
      measured.push(...(await measure({ ...settings, folder: workspace.path, progress })));
    } catch (error) {
      // Continue, so that one failure does not waste the other rows.
      hasFailed = true;
      progress(`FAILED: ${error instanceof Error ? error.stack : error}`);
    }
  }
  const table = {
    header: ["Measurement", ...subjects, "Target"],
    rows: measured.map(({ what, figures, target }) => [
      what,
      ...subjects.map((subject) => figures[subject] ?? NOT_MEASURED),
      target,
    ]),
  };
  const { name, title, method } = command;
  finishTable(name, { title, table, notes: [method, ...settingsOf(subjects)], machine }, { saved });
  return hasFailed ? 1 : 0;
}

function parseRows(command: RowsCommand, args: readonly string[]) {
  const text = { type: "string" } as const;
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      quick: { type: "boolean", default: false },
      dir: { ...text, default: ".bench" },
      subjects: text,
      baseline: text,
      repetitions: text,
      seconds: text,
      shapes: text,
      profile: text,
      json: text,
    },
  });
  const given = { ...(values.quick ? quick : ROW_DEFAULTS), ...values };
  const names = positionals.length > 0 ? positionals : Object.keys(command.rows);
  const rows = new Map(Object.entries(command.rows));
  const options = new Map(command.subjects.map((subject) => [TRAITS[subject].option, subject]));
  const chosen =
    given.subjects?.split(",").map((name) => choose("subject", options, name)) ?? command.subjects;
  const baseline = given.baseline === undefined ? undefined : builtCheckout(given.baseline);
  if (baseline !== undefined && command.name !== "queues")
    throw new RangeError(`${command.name} does not take --baseline`);
  return {
    rows: names.map((name) => [name, choose("row", rows, name)] as const),
    dir: given.dir,
    json: given.json,
    isQuick: given.quick,
    subjects: SUBJECTS.filter((one) => (one === "baseline" ? baseline : chosen.includes(one))),
    baseline,
    repetitions: Math.ceil(positive("repetitions", given.repetitions)),
    durationMs: 1000 * positive("seconds", given.seconds),
    shapes: given.shapes.split(",").map(parseShape),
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
