import type { Term } from "../../base/ids.ts";
import type { RaftState } from "../state.ts";
import { adoptTerm } from "../transitions.ts";

/** Withholds this node's vote in `term` by voting for itself, unless it has already voted. */
export function onAbstain(node: RaftState, term: Term): void {
  if (term > node.term) adoptTerm(node, term, `other members are already in term ${term}`);
  if (term < node.term || node.votedFor !== undefined) return;
  node.votedFor = node.id;
  node.saveTermAndVote();
}
