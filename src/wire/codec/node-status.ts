import type { NodeStatus } from "../../raft/entry.ts";

/** Node statuses, indexed by their `d_engine.common.NodeStatus` value. */
const statuses: readonly (NodeStatus | "unspecified")[] = [
  "unspecified",
  "promotable",
  "readOnly",
  "active",
];

export function nodeStatusNumber(status: NodeStatus | "unspecified"): number {
  return statuses.indexOf(status);
}

/** Returns `undefined` for an unknown status number. */
export function nodeStatusOf(number: number): NodeStatus | "unspecified" | undefined {
  return statuses[number];
}
