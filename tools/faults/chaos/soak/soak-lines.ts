import type { CoordinationCounts } from "../coordination/coordination-run.js";
import type { FaultName } from "../faults/fault-deck.js";
import type { Host } from "../network/host.js";

/**
 * One JSON line of a soak record, which is in chronological order. Times are seconds since the run
 * began.
 */
export type SoakLine =
  | RunLine
  | NodeLine
  | LoadLine
  | ReferenceLine
  | FaultLine
  | FoundLine
  | EndLine;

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
export interface NodeReading {
  readonly rssBytes: number;
  /** Resident memory that is not backed by a file. */
  readonly anonymousBytes: number | undefined;
  readonly heapUsedBytes: number;
  readonly heapTotalBytes: number;
  /** Memory outside the V8 heap that is owned by JavaScript objects. */
  readonly externalBytes: number;
  readonly arrayBufferBytes: number;
  readonly descriptors: number | undefined;
  /** CPU time since the process started. */
  readonly cpuMs: number;
  readonly loopDelayP99Ms: number;
  readonly loopDelayMaxMs: number;
  /** Heap plus external memory after a full GC, without `codeBytes`. Only some samples have it. */
  readonly liveBytes?: number;
  /** V8's machine code and bytecode, with their metadata. Sampled together with `liveBytes`. */
  readonly codeBytes?: number;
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

/** Latency in milliseconds, measured from when a call was due, not when it was sent. */
export interface Percentiles {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** The load generator's statistics since its previous line. */
export interface LoadLine {
  readonly kind: "load";
  readonly atS: number;
  /** The capacity measured at the start. `offeredPerSecond` is the rate offered since. */
  readonly sustainedPerSecond: number;
  readonly offeredPerSecond: number;
  readonly puts: Percentiles;
  readonly gets: Percentiles;
  /** Counts by error code. */
  readonly failures: Readonly<Record<string, number>>;
  /** Calls skipped because they were overdue. */
  readonly omitted: number;
  readonly inFlight: number;
  /** Events delivered by the watch on the load's keys. */
  readonly events: number;
}

/** Latency of the same writes to the same disk without a node, as a baseline. */
export interface ReferenceLine {
  readonly kind: "reference";
  readonly atS: number;
  readonly writes: Percentiles;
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
