import type { NodeId } from "@d-engine/core";
import type { KvNode } from "@d-engine/node";
import { hasNoSpace } from "./space.js";

export interface Alarm {
  readonly member: NodeId;
  readonly type: "NOSPACE" | "CORRUPT";
}

/** Lists the alarms that this node knows of. Without a majority to decide, it counts as corrupt too. */
export function alarmsOf(node: KvNode): readonly Alarm[] {
  const self = node.identity.nodeId;
  const { members = [], isUndecided = false } = node.integrity?.monitor.alarm ?? {};
  const corrupt = isUndecided ? [self, ...members] : members;
  return [
    ...(hasNoSpace(node) ? [{ member: self, type: "NOSPACE" } as const] : []),
    ...corrupt.map((member) => ({ member, type: "CORRUPT" }) as const),
  ];
}
