/** What the commands that print a table of their own have in common. */
import { parseArgs } from "node:util";
import {
  type BenchResult,
  readBenchResult,
  type TableName,
  writeBenchResult,
} from "./bench-result.js";
import { disturbances, type MachineWatch, processorCount } from "./machine/machine-watch.js";
import { printTable } from "./report/print.js";
import type { Table } from "./report/scenario-table.js";
import { positive } from "./settings.js";

export interface TableOptions {
  readonly dir: string;
  readonly repetitions: number;
  readonly seconds: number;
  readonly profileDir: string | undefined;
  /** The run that the table joins. It is read first, so that a wrong path wastes no measurement. */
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
  const path = values.json;
  return {
    dir: values.dir,
    repetitions: Math.ceil(positive("repetitions", values.repetitions)),
    seconds: positive("seconds", values.seconds),
    profileDir: values.profile,
    saved: path === undefined ? undefined : { path, run: readBenchResult(path) },
  };
}

/** Prints the table, and adds it to the saved run. */
export function finishTable(
  name: TableName,
  measured: { title: string; table: Table; method: string; machine: MachineWatch },
  { saved }: TableOptions,
): void {
  const { title, table, method, machine } = measured;
  const reasons = disturbances(machine.end(), processorCount());
  printTable(table);
  console.log(method);
  for (const reason of reasons) console.log(`Disturbed: ${reason}.`);
  const result = { title, table, notes: [method], disturbances: reasons, losses: [] };
  if (saved !== undefined) writeBenchResult(saved.path, { ...saved.run, [name]: result });
}
