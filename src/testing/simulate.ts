import { isFunction, isObject } from "../client/api/arguments/checks.ts";
import { declareCall } from "../client/api/arguments/declare-call.ts";
import { ObservedStore } from "../simulator/cluster/observed-store.ts";
import { resolveSimulation, type SimulationOptions } from "./simulate-options.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { Simulation } from "./simulation.ts";
import type { SimulationResult } from "./simulation-result.ts";
import { withVirtualGlobals } from "./virtual-globals.ts";

/** The body of a simulated test, which may be async. It fails by throwing or rejecting. */
export type SimulatedTest = (cluster: SimulatedCluster) => unknown;

/** Options for `simulate`. */
export interface SimulateOptions extends SimulationOptions {
  /**
   * Makes the global timers, `AbortSignal.timeout`, `Date`, `performance.now` and `Math.random` use
   * virtual time and the seed inside the simulation. Use this for code that does not accept a clock
   * as a parameter. It covers `node:timers` and `node:timers/promises` too. Code that started
   * earlier, or that has copied a function into a variable, still gets the real ones. Only one such
   * simulation can run at a time.
   * @defaultValue false
   */
  readonly virtualGlobals?: boolean;
}

const checkSimulate = declareCall("simulate", { options: isObject, test: isFunction });

/**
 * Runs `test` against an in-memory cluster: the production code on a simulated network, disk and
 * clock, with faults chosen by the seed. The same seed reproduces the same run, as long as the test
 * uses `cluster.clock` and `cluster.random`, or `virtualGlobals`.
 *
 * Rejects with `SimulationError` if the test throws or does not finish, or if the engine violates
 * an invariant. Rejects with `INVALID_REQUEST` if the options are invalid.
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
  const resolved = resolveSimulation(rest);
  // Unlike the simulator's own workloads, user values do not identify the attempt that wrote them.
  const simulation = new Simulation(
    { ...resolved, plan: { ...resolved.plan, pages: {} } },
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
