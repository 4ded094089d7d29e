import { EngineError } from "../base/errors.ts";
import { isAnything, isFunction, isObject } from "../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../client/api/arguments/declare-call.ts";
import { type SimulatedTest, type SimulateOptions, simulate } from "./simulate.ts";
import { SimulationError } from "./simulation-error.ts";
import type { SimulationResult } from "./simulation-result.ts";

/** A range of seeds to run in order. */
export interface SeedRange {
  /** The first seed. */
  readonly from: number;
  /** The last seed, inclusive. */
  readonly to: number;
  /**
   * Called with the report of a failing seed before the error is thrown.
   * @defaultValue `console.error`
   */
  readonly onFailure?: (report: string) => void;
}

/** Totals across all seeds. */
export interface SeedsResult {
  /** The number of seeds that ran. */
  readonly seeds: number;
  /** The virtual time that elapsed, in milliseconds. */
  readonly virtualMs: number;
  /** The number of simulated events. */
  readonly events: number;
  /** The number of faults injected. */
  readonly faults: number;
}

const checkSimulateSeeds = declareCall("simulateSeeds", { options: isObject, test: isFunction });
const checkRange = declareOptions<SeedRange>("forEachSeed", {
  from: isAnything,
  to: isAnything,
  onFailure: isFunction,
});

/**
 * Runs `test` once per seed, like `simulate`. The first seed runs twice, to detect tests that are
 * not deterministic. On the first failure, prints a report of the faults and events that led to it
 * and rejects with the `SimulationError`.
 *
 * To run other seeds, set the environment variable `D_ENGINE_SEED` to `17` or `1000..1999`.
 */
export async function simulateSeeds(
  options: SeedRange & Omit<SimulateOptions, "seed">,
  test: SimulatedTest,
): Promise<SeedsResult> {
  checkSimulateSeeds({ options, test });
  const { from, to, onFailure, ...rest } = options;
  const range = onFailure === undefined ? { from, to } : { from, to, onFailure };
  return await forEachSeed(range, (seed) => simulate({ ...rest, seed }, test));
}

/** Like `simulateSeeds` for any kind of simulation: calls `run` with each seed. */
export async function forEachSeed(
  range: SeedRange,
  run: (seed: number) => Promise<SimulationResult>,
): Promise<SeedsResult> {
  checkRange(range);
  const { first, last } = seedsOf(range);
  const total = { seeds: 0, virtualMs: 0, events: 0, faults: 0 };
  try {
    for (let seed = first; seed <= last; seed += 1) {
      const result = await run(seed);
      if (seed === first) checkRepeats(result, await run(seed));
      total.seeds += 1;
      total.virtualMs += result.virtualMs;
      total.events += result.events;
      total.faults += Object.values(result.faults).reduce((sum, count) => sum + count, 0);
    }
  } catch (error) {
    if (error instanceof SimulationError) (range.onFailure ?? console.error)(error.report);
    throw error;
  }
  return total;
}

function checkRepeats(result: SimulationResult, again: SimulationResult): void {
  if (again.hash === result.hash) return;
  const reason =
    `the test is not deterministic: two runs gave hashes ${result.hash} and ${again.hash}; ` +
    "check for Math.random, the time of day, real timers, or state kept between runs";
  throw new SimulationError({
    seed: result.seed,
    reason,
    report: `seed ${result.seed}: ${reason}`,
  });
}

/** Returns the seeds from `D_ENGINE_SEED` if it is set, and otherwise the given range. */
function seedsOf({ from, to }: SeedRange): { readonly first: number; readonly last: number } {
  const named = process.env.D_ENGINE_SEED;
  if (named !== undefined && named !== "") {
    const match = /^(\d{1,15})(?:\.\.(\d{1,15}))?$/.exec(named);
    if (match === null) {
      const message = `D_ENGINE_SEED must be a seed or a range A..B, got "${named}"`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    const first = Number(match[1]);
    return { first, last: match[2] === undefined ? first : Number(match[2]) };
  }
  if (Number.isSafeInteger(from) && Number.isSafeInteger(to) && from >= 0 && to >= from) {
    return { first: from, last: to };
  }
  const message = `seeds must be integers with 0 <= from <= to, got ${from} to ${to}`;
  throw new EngineError("INVALID_REQUEST", message);
}
