import {
  type BenchResult,
  type JobsResult,
  type Run,
  type ScenarioResult,
  TABLE_NAMES,
} from "../bench-result.ts";

/** Replaces the sections that a later run has measured again, and records that run in each. */
export function updatedBy(earlier: BenchResult, later: BenchResult): BenchResult {
  const { at, commit, machine } = later;
  const run: Run = { at, ...(commit !== undefined && { commit }), machine };
  const dated = <Section extends ScenarioResult | JobsResult>(section: Section): Section => ({
    run,
    ...section,
  });
  const scenarios = Object.entries(later.scenarios).map(([name, one]) => [name, dated(one)]);
  const tables = TABLE_NAMES.flatMap((name) => (later[name] ? [[name, dated(later[name])]] : []));
  const stillFailed = Object.entries(earlier.failures).filter(
    ([name]) => !(name in later.scenarios),
  );
  return {
    ...earlier,
    isQuick: earlier.isQuick || later.isQuick,
    scenarios: { ...earlier.scenarios, ...Object.fromEntries(scenarios) },
    failures: { ...Object.fromEntries(stillFailed), ...later.failures },
    ...Object.fromEntries(tables),
  };
}

/** Says when and where a run was made. The text completes "measured …". */
export function describeRun({ at, commit, machine }: Run): string {
  const { processors, processor, memoryGiB, system, node } = machine;
  const when = `on ${at.slice(0, 10)}${commit === undefined ? "" : ` at commit ${commit}`}`;
  return `${when}, with ${processors} cores (${processor}), ${memoryGiB} GiB of memory, ${system} and Node.js ${node}`;
}

export function quickWarning({ isQuick }: BenchResult): string[] {
  return isQuick ? ["**This was a `--quick` run, so its figures are meaningless.**"] : [];
}
