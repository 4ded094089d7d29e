import type { NodeId, Term } from "../../base/ids.ts";
import type { RaftState } from "../state.ts";
import { becomeFollower, hearLeader } from "../transitions.ts";
import { settleTransfer } from "./transfer.ts";

/** Follows the sender, which leads the current or a later term (rule: election-stability). */
export function followSender(node: RaftState, from: NodeId, term: Term): void {
  const { role } = node;
  const follows = role.kind === "follower" || role.kind === "learner";
  if (term > node.term || !follows || role.leaderId !== from) {
    const reason = `heard from node ${from}, the leader of term ${term}`;
    becomeFollower(node, term, from, { code: "leaderHeard", reason });
  }
  hearLeader(node, from);
  settleTransfer(node, from);
}

/** Whether the sender claims a term that already has another leader, which makes it faulty. */
export function isRival(node: RaftState, from: NodeId, term: Term): boolean {
  if (term > node.term) return false;
  return node.leaderId !== undefined && node.leaderId !== from;
}
