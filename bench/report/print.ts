import type { ScenarioResult } from "../bench-result.ts";
import type { Judgement } from "../judge/judge.ts";
import { scenarioTable, type Table } from "./scenario-table.ts";
import { table } from "./text.ts";
import { targetTable } from "./verdict-table.ts";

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

/** Prints the targets that were measured. */
export function printJudgements(judgements: readonly Judgement[]): void {
  const measured = judgements.filter(({ verdict }) => verdict !== "not measured");
  if (measured.length === 0) return;
  console.log("\ntargets");
  printTable(targetTable(measured));
  const left = judgements.length - measured.length;
  if (left > 0)
    console.log(
      `${left} more targets were not measured; comparisons with etcd need --compare etcd`,
    );
}
