import type { RequestId } from "../../base/ids.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";

/**
 * Returns the leader state if this node can accept proposals. Otherwise refuses the request,
 * because the node is not the leader or is transferring leadership (thesis §3.10).
 */
export function acceptingLeader(node: RaftState, requestId: RequestId): LeaderRole | undefined {
  const leader = node.role;
  if (leader.kind !== "leader") {
    node.refuse(requestId, "NOT_LEADER", `node ${node.id} is a ${leader.kind}`);
    return undefined;
  }
  if (leader.transfer !== undefined) {
    const { target } = leader.transfer;
    node.refuse(requestId, "LEADER_CHANGED", `leadership is being transferred to ${target}`);
    return undefined;
  }
  return leader;
}
