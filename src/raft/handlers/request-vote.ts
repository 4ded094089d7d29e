import { compareLogIds, type NodeId } from "../../base/ids.ts";
import type { PreVote, RequestVote } from "../message.ts";
import { quorumValue } from "../quorum/voter-sets.ts";
import type { CandidateRole } from "../role.ts";
import type { RaftState } from "../state.ts";
import { adoptTerm, becomeFollower } from "../transitions.ts";

/**
 * Handles a vote request (Raft §5.2, §5.4.1; thesis §4.2.3 for leader stickiness). A vote is sent
 * only after the term and vote are durable. Learners also vote when asked, because the candidate's
 * log may hold a promotion that they have not received yet.
 */
export function onRequestVote(node: RaftState, from: NodeId, request: RequestVote): void {
  if (request.term < node.term || request.term === 0) {
    refuse(node, from);
    return;
  }
  if (request.term === node.term && node.votedFor === from) {
    // Repeat the vote, since the first response may have been lost.
    sendVoteResponse(node, from, true);
    return;
  }
  if (!request.leadershipTransfer && hasRecentLeader(node, from)) {
    refuse(node, from); // keep the current term, so as not to disrupt a live leader
    return;
  }
  if (request.term > node.term) {
    adoptTerm(node, request.term, `node ${from} is campaigning in term ${request.term}`);
  }
  if (node.votedFor !== undefined) {
    refuse(node, from);
    if (node.role.kind === "candidate") retrySoon(node, node.role);
    return;
  }
  if (!node.hasAdmissionEntry || node.isTooShort(request.lastLog)) {
    refuse(node, from);
    return;
  }
  if (compareLogIds(request.lastLog, node.log.last) < 0) {
    refuse(node, from);
    return;
  }
  if (node.role.kind === "preCandidate") {
    const reason = `voted for node ${from}`;
    becomeFollower(node, node.term, undefined, { code: "rival", reason });
  }
  node.votedFor = from;
  node.saveTermAndVote();
  if (node.role.kind !== "leader") node.role.electionDeadlineMs = node.drawElectionDeadline();
  sendVoteResponse(node, from, true);
}

/**
 * Reports whether this node would vote for the sender in the given term (thesis §9.6). A grant
 * promises nothing and leaves the term unchanged, but briefly delays our own campaign.
 */
export function onPreVote(node: RaftState, from: NodeId, request: PreVote): void {
  const granted =
    request.term > node.term &&
    !hasRecentLeader(node, from) &&
    node.hasAdmissionEntry &&
    !node.isTooShort(request.lastLog) &&
    compareLogIds(request.lastLog, node.log.last) >= 0;
  node.post(from, {
    kind: "preVoteResponse",
    term: node.term,
    campaignTerm: request.term,
    granted,
  });
  if (granted) yieldToRival(node, from, request);
}

/**
 * Breaks ties between simultaneous pre-candidates. Otherwise both would win the pre-vote, vote for
 * themselves and wait out another election timeout; a few percent of elections would end in such a
 * split vote. The node with the longer log, then the higher id, goes first. The other, and any
 * follower that granted the pre-vote, waits one heartbeat interval for the first node's vote
 * request. This affects only timing, never who may lead.
 */
function yieldToRival(node: RaftState, rival: NodeId, request: PreVote): void {
  const untilMs = node.nowMs + node.options.heartbeatIntervalMs;
  if (node.role.kind === "follower") {
    node.role.electionDeadlineMs = Math.max(node.role.electionDeadlineMs, untilMs);
  } else if (node.role.kind === "preCandidate") {
    const order = compareLogIds(request.lastLog, node.log.last) || rival - node.id;
    if (order <= 0) return;
    const cause = { code: "rival", reason: `yielded to node ${rival}` } as const;
    becomeFollower(node, node.term, undefined, cause, untilMs);
  }
}

/**
 * Shortens the election timer after a likely split vote. A random fraction of the timeout separates
 * candidates as well as a full one. If the rival wins, the next pre-vote is refused.
 */
function retrySoon(node: RaftState, role: CandidateRole): void {
  const soonMs = node.stickinessMs * (0.1 + 0.4 * node.random.next());
  role.electionDeadlineMs = Math.min(role.electionDeadlineMs, node.nowMs + soonMs);
}

/**
 * Leader stickiness: whether this node heard from a leader within the minimum election timeout. A
 * leader counts as hearing from itself while check-quorum holds. A request from the known leader is
 * exempt, since it shows that the leader has stepped down.
 */
function hasRecentLeader(node: RaftState, candidate: NodeId): boolean {
  const { role } = node;
  if (role.kind === "leader") {
    const heardMs = quorumValue(node.voters, (id) =>
      id === node.id ? node.nowMs : (role.progress.get(id)?.heardMs ?? Number.NEGATIVE_INFINITY),
    );
    return node.nowMs - heardMs < node.stickinessMs;
  }
  if (node.heardLeader === candidate) return false;
  return node.nowMs - node.leaderHeardMs < node.stickinessMs;
}

function refuse(node: RaftState, to: NodeId): void {
  sendVoteResponse(node, to, false);
}

function sendVoteResponse(node: RaftState, to: NodeId, granted: boolean): void {
  const { term } = node;
  node.post(to, { kind: "requestVoteResponse", term, granted, lastLog: node.log.last });
}
