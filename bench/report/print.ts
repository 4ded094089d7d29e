import type { ScenarioResult } from "../bench-result.ts";
import { scenarioTable, type Table } from "./scenario-table.ts";
import { table } from "./text.ts";

export function printTable({ header, rows }: Table): void {
  console.log(table(header, rows));
}

/** Prints a scenario's table, warnings and notes. */
export function printScenario(result: ScenarioResult): void {
  const { title, notes, disturbances, seconds } = result;
  console.log(`\n${title} (medians; ± range; ${seconds} s)`);
  if (disturbances.length > 0) console.log(`THE MACHINE WAS SHARED: ${disturbances.join("; ")}`);
  printTable(scenarioTable(result));
  for (const note of notes) console.log(note);
}
