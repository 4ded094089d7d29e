import type { CoordinationCounts } from "../coordination/coordination-run.js";
import type { FaultName } from "../faults/fault-deck.js";
import type { Host } from "../network/host.js";

/**
 * A record of a soak: lines of JSON in the order in which they came about. Times are seconds since
 * the run began.
 */
export type SoakLine =
  | RunLine
  | NodeLine
  | LoadLine
  | ReferenceLine
  | FaultLine
  | FoundLine
  | EndLine;

/** The first line: what was run, and on what. */
export interface RunLine {
  readonly kind: "run";
  readonly seed: number;
  readonly startedAt: string;
  readonly minutes: number;
  readonly machine: string;
  readonly nodeArgs: readonly string[];
  /** Nodes whose processes were never ended. */
  readonly spared: readonly Host[];
}

/** What one process of a node holds. */
export interface NodeReading {
  readonly rssBytes: number;
  /** Resident memory that is no part of a file. */
  readonly anonymousBytes: number | undefined;
  readonly heapUsedBytes: number;
  readonly heapTotalBytes: number;
  /** Memory outside the heap of V8 that belongs to objects in it. */
  readonly externalBytes: number;
  readonly arrayBufferBytes: number;
  readonly descriptors: number | undefined;
  /** Since the process began. */
  readonly cpuMs: number;
  readonly loopDelayP99Ms: number;
  readonly loopDelayMaxMs: number;
  /** Heap and external memory right after all garbage was collected, which happens now and then. */
  readonly liveBytes: number | undefined;
}

export interface NodeLine extends NodeReading {
  readonly kind: "node";
  readonly atS: number;
  readonly node: Host;
  /** 1 for the first process of this node. */
  readonly life: number;
  readonly leads: boolean;
  /** What its data directory takes on the disk. */
  readonly diskBytes: number;
}

/** Milliseconds from when a call was due, whenever it was made, until its answer. */
export interface Percentiles {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** What the load saw since its line before. */
export interface LoadLine {
  readonly kind: "load";
  readonly atS: number;
  /** What the cluster took when it was measured at the beginning, and what is offered since. */
  readonly sustainedPerSecond: number;
  readonly offeredPerSecond: number;
  readonly puts: Percentiles;
  readonly gets: Percentiles;
  /** By the code of the error. */
  readonly failures: Readonly<Record<string, number>>;
  /** Calls that were due for so long that they were left out. */
  readonly omitted: number;
  readonly inFlight: number;
  /** Events that the watch of all these puts told. */
  readonly events: number;
}

/** The same writes to the same disk without any node: what the machine does to them. */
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

/** The last line: what was judged at the end. */
export interface EndLine {
  readonly kind: "end";
  readonly atS: number;
  readonly elections: number;
  /** Operations of the history that was judged as linearizable. */
  readonly judged: number;
  readonly coordination: CoordinationCounts | undefined;
}

/** A promise that was broken. */
export interface FoundLine {
  readonly kind: "found";
  readonly atS: number;
  readonly problem: string;
}
