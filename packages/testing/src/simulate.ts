import { declareCall, isFunction, isObject } from "@d-engine/client/internal";
import { ObservedStore } from "@d-engine/simulator";
import { resolveSimulation, type SimulationOptions } from "./simulate-options.js";
import { SimulatedCluster } from "./simulated-cluster.js";
import { Simulation } from "./simulation.js";
import type { SimulationResult } from "./simulation-result.js";
import { withVirtualGlobals } from "./virtual-globals.js";

/** Your test. It ends when it has seen enough, and throws if something is wrong. */
export type SimulatedTest = (cluster: SimulatedCluster) => unknown;

/** Options of `simulate`. */
export interface SimulateOptions extends SimulationOptions {
  /**
   * Whether timers, `AbortSignal.timeout`, `Date`, `performance.now` and `Math.random` of this
   * process use virtual time and the seed during the simulation. Use this for code that does not
   * take its clock from outside. Code that was started before, or that holds references to the
   * originals such as `node:timers`, keeps the real ones. Only one such simulation can run at a
   * time.
   * @defaultValue false
   */
  readonly virtualGlobals?: boolean;
}

const checkSimulate = declareCall("simulate", { options: isObject, test: isFunction });

/**
 * Runs `test` on a cluster in memory, with the production code on a simulated network, disk and
 * clock, and with faults drawn from the seed. The same seed gives the same run, if the test uses
 * `cluster.clock` and `cluster.random`, or `virtualGlobals`.
 *
 * Rejects with `SimulationError` if the test throws or does not end, or if the engine breaks one of
 * its invariants, and with `INVALID_REQUEST` for options that are not valid.
 *
 * @example
 * await simulate({ seed: 42, faults: ["messageLoss"] }, async (cluster) => {
 *   const client = cluster.client();
 *   await client.put("a", "1");
 *   await cluster.crash("leader");
 *   await cluster.advance(5_000);
 *   expect(await client.getString("a")).toBe("1");
 * });
 */
export async function simulate(
  options: SimulateOptions,
  test: SimulatedTest,
): Promise<SimulationResult> {
  checkSimulate({ options, test });
  const { virtualGlobals = false, ...rest } = options;
  // Values of a user's code need not name the attempt that wrote them.
  const simulation = new Simulation(
    resolveSimulation(rest),
    (_nodeId, watch) =>
      new ObservedStore({
        ...watch,
        applied: (entry) => watch.applied({ ...entry, attempt: undefined }),
      }),
  );
  const cluster = new SimulatedCluster(simulation);
  const run = () => simulation.run(() => test(cluster));
  if (!virtualGlobals) return run();
  return withVirtualGlobals(cluster.clock, simulation.random.split("globals"), run);
}
