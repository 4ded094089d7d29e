import type { HistoryCounts } from "./checkers/linearizability.ts";
import type { Violation } from "./checkers/witness.ts";
import { Run } from "./run.ts";
import type { Plan } from "./swarm/plan.ts";

export interface RunResult {
  readonly plan: Plan;
  /** The first violated invariant, if any. */
  readonly violation: Violation | undefined;
  /** Identical for runs of the same plan. */
  readonly eventHash: string;
  readonly events: number;
  readonly simulatedMs: number;
  readonly counts: HistoryCounts | undefined;
  readonly coverage: ReadonlyMap<string, number>;
  /** The last events, oldest first, for a failure report. */
  readonly tail: readonly string[];
}

export interface RunOptions {
  /** The number of trace lines to return. */
  readonly tailLines?: number;
}

/** Injects faults under load, heals, waits a bounded time for recovery, and checks the history. */
export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<RunResult> {
  const run = new Run(plan);
  run.begin();
  run.injector.plan(plan.faults);
  await run.cluster.world.run(plan.faultyMs);
  const counts = await run.finish();
  const { world, witness, coverage, network } = run.cluster;
  coverage.add("message duplicated", network.counters.duplicated);
  coverage.add("message strayed", network.counters.strayed);
  coverage.add("another node called by mistake", network.counters.misdirected);
  return {
    plan,
    violation: witness.violation,
    eventHash: world.trace.hash,
    events: world.trace.count,
    simulatedMs: world.nowMs,
    counts,
    coverage: coverage.counts,
    tail: world.trace.tail(options.tailLines ?? 0),
  };
}
