import type { Process } from "../world/process.ts";
import type { World } from "../world/world.ts";

/** The machine and process that a client runs in. */
export interface ClientPlace {
  /** Shown in the trace. */
  readonly name: string;
  /** The node whose network links the client shares, or 0 for none. */
  readonly machine: number;
  /** The client's current world time. */
  readonly nowMs: number;
  /** Runs `work` in the client, unless the client has exited. */
  enter(work: () => void): void;
  /** Calls `listener` if the client exits. */
  whenEnded(listener: () => void): void;
}

/** A standalone client process, which faults never stop. */
export function standaloneClient(world: World, name: string, machine: number): ClientPlace {
  return {
    name,
    machine,
    get nowMs() {
      return world.nowMs;
    },
    enter: (work) => work(),
    whenEnded: () => undefined,
  };
}

/** A client inside a node's process, which stalls and exits with it. */
export function embeddedClient(process: Process): ClientPlace {
  return {
    name: `node ${process.nodeId}`,
    machine: process.nodeId,
    get nowMs() {
      return process.nowMs;
    },
    enter: (work) => process.enter(work),
    whenEnded: (listener) => process.whenEnded(listener),
  };
}
