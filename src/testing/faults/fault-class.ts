import type { FaultKind } from "../../simulator/swarm/plan.ts";

/**
 * A class of faults that a simulation can inject at random.
 * - `crash`: a node is killed, loses power or shuts down cleanly, and restarts later.
 * - `clusterCrash`: all nodes crash at the same moment.
 * - `pause`: a node freezes for a while, as in a long garbage collection.
 * - `partition`: some nodes cannot reach each other, in one or both directions.
 * - `messageLoss`: messages between nodes are dropped, and client connections break.
 * - `messageDuplication`: messages between nodes arrive twice.
 * - `messageDelay`: messages between nodes are reordered, or a link is slow.
 * - `clock`: a node's clock drifts or jumps.
 * - `slowDisk`, `fullDisk`: a disk is slow or full for a while.
 * - `failingDisk`: a write or sync fails, which stops the node until it is restarted.
 */
export type FaultClass =
  | "crash"
  | "clusterCrash"
  | "pause"
  | "partition"
  | "messageLoss"
  | "messageDuplication"
  | "messageDelay"
  | "clock"
  | "slowDisk"
  | "fullDisk"
  | "failingDisk";

/** The simulator's fault kinds that make up each class. */
export const faultKinds: Readonly<Record<FaultClass, readonly FaultKind[]>> = {
  crash: ["crash", "restart"],
  clusterCrash: ["crashAll"],
  pause: ["pause"],
  partition: ["partition"],
  messageLoss: ["loss"],
  messageDuplication: ["duplicates"],
  messageDelay: ["strays", "slowLink"],
  clock: ["clockRate", "wallJump"],
  slowDisk: ["slowDisk"],
  fullDisk: ["diskFull"],
  failingDisk: ["diskFailure"],
};

/** All fault classes, which is what `faults: "all"` selects. */
export const FAULT_CLASSES = Object.freeze(Object.keys(faultKinds)) as readonly FaultClass[];

const classes = new Map(
  FAULT_CLASSES.flatMap((name) => faultKinds[name].map((kind) => [kind, name] as const)),
);

export function faultClassOf(kind: FaultKind): FaultClass {
  return classes.get(kind)!;
}
