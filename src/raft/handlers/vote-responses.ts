import type { NodeId } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { PreVoteResponse, RequestVoteResponse } from "../message.ts";
import { quorumVote } from "../quorum/voter-sets.ts";
import type { RaftState } from "../state.ts";
import {
  adoptTerm,
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  listed,
} from "../transitions.ts";

export function onRequestVoteResponse(
  node: RaftState,
  from: NodeId,
  response: RequestVoteResponse,
): void {
  if (response.term > node.term) {
    adoptTerm(node, response.term, `node ${from} responded with term ${response.term}`);
    return;
  }
  if (node.role.kind !== "candidate" || response.term < node.term) return;
  countVote(node, from, response.granted);
}

/** Counts a vote in the current campaign, including this node's own once it is durable. */
export function countVote(node: RaftState, from: NodeId, granted: boolean): void {
  const { role } = node;
  invariant(role.kind === "candidate", "counted a vote outside a campaign");
  if (!role.votes.has(from)) role.votes.set(from, granted);
  const result = quorumVote(node.voters, (id) => role.votes.get(id));
  if (result === "won") becomeLeader(node);
  else if (result === "lost") {
    const reason = `lost the election: ${refusals(role.votes)}`;
    becomeFollower(node, node.term, undefined, { code: "electionLost", reason });
  }
}

export function onPreVoteResponse(node: RaftState, from: NodeId, response: PreVoteResponse): void {
  if (response.term > node.term) {
    adoptTerm(node, response.term, `node ${from} responded with term ${response.term}`);
    return;
  }
  const { role } = node;
  if (role.kind !== "preCandidate" || response.campaignTerm !== role.campaignTerm) return;
  if (!role.votes.has(from)) role.votes.set(from, response.granted);
  const result = quorumVote(node.voters, (id) => role.votes.get(id));
  if (result === "won") {
    becomeCandidate(node, { code: "preVoteWon", reason: "won the pre-vote" });
  } else if (result === "lost") {
    const reason = `lost the pre-vote: ${refusals(role.votes)}`;
    becomeFollower(node, node.term, undefined, { code: "preVoteRefused", reason });
  }
}

function refusals(votes: ReadonlyMap<NodeId, boolean>): string {
  return `refused by ${listed([...votes].flatMap(([id, granted]) => (granted ? [] : [id])))}`;
}
