import type { Phase } from "./attribute.js";

/** The cost breakdown of one operation. */
export interface PhaseCosts {
  /** Main-thread CPU time, in microseconds. */
  readonly phases: readonly { readonly phase: Phase; readonly cpuMicros: number }[];
  /** CPU time of all other threads: synced writes and garbage collector helpers. */
  readonly otherThreadsCpuMicros: number;
  /** The median time for a log write to become durable, and the operations per write. */
  readonly writeMs: number;
  readonly operationsPerWrite: number;
}
