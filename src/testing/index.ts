/**
 * Tests your code on a simulated cluster. Start with {@link simulate} or {@link simulateSeeds}.
 * @module d-engine/testing
 */

export type { FaultClass } from "./faults/fault-class.ts";
export { FAULT_CLASSES } from "./faults/fault-class.ts";
export type { FaultCounts, FaultNow } from "./faults/faults.ts";
export type { SimulatedTest, SimulateOptions } from "./simulate.ts";
export { simulate } from "./simulate.ts";
export type { SimulationOptions } from "./simulate-options.ts";
export { SIMULATION_DEFAULTS } from "./simulate-options.ts";
export type { SeedRange, SeedsResult } from "./simulate-seeds.ts";
export { forEachSeed, simulateSeeds } from "./simulate-seeds.ts";
export { SimulatedClock } from "./simulated-clock.ts";
export type {
  NodeTarget,
  SimulatedClientOptions,
  SimulatedNodeView,
} from "./simulated-cluster.ts";
export { SimulatedCluster } from "./simulated-cluster.ts";
export { SimulationError } from "./simulation-error.ts";
export type { SimulationResult } from "./simulation-result.ts";
export type { AnsweredCommand } from "./state-machine/command-load.ts";
export type {
  StateMachineOptions,
  StateMachineResult,
  StateMachineRun,
} from "./state-machine/simulate-state-machine.ts";
export { simulateStateMachine } from "./state-machine/simulate-state-machine.ts";
