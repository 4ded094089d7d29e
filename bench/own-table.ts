/** What the commands that print a table of their own have in common. */
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import {
  type BenchResult,
  emptyResult,
  readBenchResult,
  type TableName,
  writeBenchResult,
} from "./bench-result.ts";
import { disturbances, type MachineWatch, processorCount } from "./machine/machine-watch.ts";
import { printTable } from "./report/print.ts";
import type { Table } from "./report/scenario-table.ts";
import { positive } from "./settings.ts";

export interface TableOptions {
  readonly dir: string;
  readonly repetitions: number;
  readonly seconds: number;
  readonly profileDir: string | undefined;
  /** The run that the table joins. */
  readonly saved: { readonly path: string; readonly run: BenchResult } | undefined;
}

export function parseTableOptions(
  args: readonly string[],
  defaults: Pick<TableOptions, "repetitions" | "seconds">,
): TableOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      dir: { type: "string", default: ".bench" },
      repetitions: { type: "string", default: String(defaults.repetitions) },
      seconds: { type: "string", default: String(defaults.seconds) },
      profile: { type: "string" },
      json: { type: "string" },
    },
  });
  return {
    dir: values.dir,
    repetitions: Math.ceil(positive("repetitions", values.repetitions)),
    seconds: positive("seconds", values.seconds),
    profileDir: values.profile,
    saved: openSavedRun(values.json, false),
  };
}

/** Reads the file, or creates it. Call this first, so that a wrong path wastes no measurement. */
export function openSavedRun(path: string | undefined, isQuick: boolean): TableOptions["saved"] {
  if (path === undefined) return undefined;
  if (!existsSync(path)) writeBenchResult(path, emptyResult(isQuick));
  const run = readBenchResult(path);
  return { path, run: { ...run, isQuick: run.isQuick || isQuick } };
}

/** Prints the table, and adds it to the saved run. */
export function finishTable(
  name: TableName,
  measured: { title: string; table: Table; notes: readonly string[]; machine: MachineWatch },
  { saved }: Pick<TableOptions, "saved">,
): void {
  const { title, table, notes, machine } = measured;
  const reasons = disturbances(machine.end(), processorCount());
  printTable(table);
  for (const note of notes) console.log(note);
  for (const reason of reasons) console.log(`Disturbed: ${reason}.`);
  const result = { title, table, notes, disturbances: reasons };
  if (saved !== undefined) writeBenchResult(saved.path, { ...saved.run, [name]: result });
}
