import type { RaftStatus } from "../../raft/status.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";

/** Inspects a node, and returns true once the ambush has fired. */
export type Ambush = (node: SimulatedNode, status: RaftStatus) => boolean;

/** Faults that wait for a node to reach a certain state. */
export class Ambushes {
  #waiting: readonly Ambush[] = [];

  add(ambush: Ambush): void {
    this.#waiting = [...this.#waiting, ambush];
  }

  clear(): void {
    this.#waiting = [];
  }

  /** Call this after each event on a node. */
  stepped(node: SimulatedNode, status: RaftStatus): void {
    if (this.#waiting.length === 0) return;
    this.#waiting = this.#waiting.filter((ambush) => !ambush(node, status));
  }
}

/** Calls `strike` when a node has been in the state for `events` events. */
export function ambushOf(
  state: "receiving" | "joint",
  events: number,
  strike: (node: SimulatedNode) => void,
): Ambush {
  let left = events;
  return (node, status) => {
    if (!isIn(state, node, status)) return false;
    left -= 1;
    if (left > 0) return false;
    strike(node);
    return true;
  };
}

function isIn(state: "receiving" | "joint", node: SimulatedNode, status: RaftStatus): boolean {
  if (state === "receiving") return node.driver?.receivingSnapshot ?? false;
  return status.role === "leader" && status.configuration.outgoingVoters !== undefined;
}

/** Calls `strike` when a node becomes leader. */
export function ambushAtElection(strike: (node: SimulatedNode) => void): Ambush {
  return (node, status) => {
    if (status.role !== "leader" || node.statusBefore?.role === "leader") return false;
    strike(node);
    return true;
  };
}
