import type { CoordinationCounts } from "../coordination/coordination-run.ts";
import type { FaultName } from "../faults/fault-deck.ts";
import type { Usage } from "../leaks/read-usage.ts";
import type { Host } from "../network/host.ts";

/**
 * One JSON line of a soak record, which is in chronological order. Times are seconds since the run
 * began.
 */
export type SoakLine = RunLine | NodeLine | LoadLine | FaultLine | FoundLine | EndLine;

/** The first line: the run's parameters and machine. */
export interface RunLine {
  readonly kind: "run";
  readonly seed: number;
  readonly startedAt: string;
  readonly minutes: number;
  readonly machine: string;
  readonly nodeArgs: readonly string[];
  /** Nodes that were never restarted. */
  readonly spared: readonly Host[];
}

/** A sample of one node process's resource usage. */
export interface NodeReading extends Usage {
  /** CPU time since the process started. */
  readonly cpuMs: number;
}

export interface NodeLine extends NodeReading {
  readonly kind: "node";
  readonly atS: number;
  readonly node: Host;
  /** The node's incarnation, starting at 1. */
  readonly life: number;
  readonly leads: boolean;
  /** Disk usage of the data directory. */
  readonly diskBytes: number;
}

/** The load generator's statistics since its previous line. */
export interface LoadLine {
  readonly kind: "load";
  readonly atS: number;
  /** The capacity measured at the start. `offeredPerSecond` is the rate offered since. */
  readonly sustainedPerSecond: number;
  readonly offeredPerSecond: number;
  /** The calls that have succeeded. */
  readonly puts: number;
  readonly gets: number;
  /** Counts by error code. */
  readonly failures: Readonly<Record<string, number>>;
  /** Calls skipped because they were overdue. */
  readonly omitted: number;
  readonly inFlight: number;
  /** Events delivered by the watch on the load's keys. */
  readonly events: number;
}

export interface FaultLine {
  readonly kind: "fault";
  readonly name: FaultName;
  readonly fromS: number;
  readonly untilS: number;
  readonly hit: boolean;
}

/** The last line: a summary of the final checks. */
export interface EndLine {
  readonly kind: "end";
  readonly atS: number;
  readonly elections: number;
  /** The number of operations checked for linearizability. */
  readonly judged: number;
  readonly coordination: CoordinationCounts | undefined;
}

/** A broken guarantee. */
export interface FoundLine {
  readonly kind: "found";
  readonly atS: number;
  readonly problem: string;
}
