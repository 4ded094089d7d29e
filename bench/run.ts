import {
  type BenchResult,
  emptyResult,
  type ScenarioResult,
  writeBenchResult,
} from "./bench-result.ts";
import { disturbances, MachineWatch, processorCount } from "./machine/machine-watch.ts";
import { SCENARIOS, type ScenarioName } from "./scenarios/index.ts";
import type { Scenario } from "./scenarios/scenario.ts";
import type { RunSettings } from "./settings.ts";
import { createWorkspace } from "./workspace.ts";

/**
 * Runs the scenarios in order and reports progress on stderr. A failed scenario is recorded in
 * `failures` and does not stop the run.
 */
export async function run(
  settings: RunSettings,
  onScenario: (result: ScenarioResult) => void,
): Promise<BenchResult> {
  const startedMs = performance.now();
  const scenarios: Partial<Record<ScenarioName, ScenarioResult>> = {};
  const failures: Partial<Record<ScenarioName, string>> = {};
  const result = { ...emptyResult(settings.isQuick), scenarios, failures };
  for (const [at, name] of settings.scenarios.entries()) {
    const of = `${name} (${at + 1} of ${settings.scenarios.length})`;
    const progress = (line: string) => {
      const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
      console.error(`${seconds.padStart(5)} s  ${of}: ${line}`);
    };
    try {
      const measured = await runScenario(SCENARIOS[name], settings, progress);
      scenarios[name] = measured;
      onScenario(measured);
    } catch (error) {
      // Continue, so that one failure does not waste a half-hour run.
      const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
      failures[name] = reason;
      progress(`FAILED: ${reason}`);
    }
    // Save after each scenario, so that an interrupted run keeps its results.
    if (settings.json !== undefined) writeBenchResult(settings.json, result);
  }
  return result;
}

async function runScenario(
  { title, run: measure }: Scenario,
  settings: RunSettings,
  progress: (line: string) => void,
): Promise<ScenarioResult> {
  using workspace = createWorkspace(settings.dir);
  const startedMs = performance.now();
  const machine = new MachineWatch();
  const measured = await measure({ ...settings, folder: workspace.path, progress });
  const use = machine.end();
  const { references, measurements, notes = [] } = measured;
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  const disturbed = disturbances(use, processorCount());
  return { title, references, measurements, notes, seconds, use, disturbances: disturbed };
}
