import type { LogIndex, NodeId } from "../../base/ids.ts";
import { advanceMembership } from "../membership/lead-membership.ts";
import type { AppendEntriesResponse, AppendResult } from "../message.ts";
import type { Progress } from "../progress/progress.ts";
import { commitByCount, probeLogEnd, replicateTo, resendSnapshot } from "../replication.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";
import { adoptTerm } from "../transitions.ts";
import { confirmReads, unparkReads } from "./read.ts";
import { offerLeadership } from "./transfer.ts";

/** Handles a peer's response to AppendEntries (Raft §5.3; Figure 2, rules for leaders). */
export function onAppendEntriesResponse(
  node: RaftState,
  from: NodeId,
  response: AppendEntriesResponse,
): void {
  if (response.term > node.term) {
    adoptTerm(node, response.term, `node ${from} responded with term ${response.term}`);
    return;
  }
  const leader = node.role;
  if (leader.kind !== "leader" || response.term < node.term) return;
  const progress = leader.progress.get(from);
  if (progress === undefined) return;
  // A `higherTerm` rejection here responds to a request from an earlier term. Round numbers restart
  // in each term, so it must not confirm a current round (rule: verified-match).
  if (response.result.kind === "higherTerm") return;
  if (response.round !== undefined && response.round < progress.firstRound) return;

  noteRound(node, leader, progress, response);
  if (response.isPulse !== true) {
    if (hasLostEntries(progress, response)) node.outbox.lostLog = from;
    noteResult(node, leader, from, response);
  }
  const committed = commitByCount(node, leader);
  if (committed) unparkReads(node, leader);
  confirmReads(node, leader);
  replicateTo(node, leader, from, progress);
  resendSnapshot(node, from, progress);
  offerLeadership(node, leader);
  if (committed || leader.departing.size > 0) advanceMembership(node, leader);
}

/** Any response in this term proves liveness, but reads and leases need an echoed round. */
function noteRound(
  node: RaftState,
  leader: LeaderRole,
  progress: Progress,
  response: AppendEntriesResponse,
): void {
  progress.heardMs = node.nowMs;
  const { round } = response;
  if (round === undefined || round <= progress.ackedRound) return;
  const sentMs = leader.rounds.sentMs(round);
  if (sentMs === undefined) return;
  progress.ackedRound = round;
  progress.ackedRoundSentMs = sentMs;
  progress.promisedTimeoutMs = response.minElectionTimeoutMs;
}

function noteResult(
  node: RaftState,
  leader: LeaderRole,
  peer: NodeId,
  { result, round }: AppendEntriesResponse,
): void {
  const progress = leader.progress.get(peer)!;
  if (result.kind === "success") {
    const { term, index } = result.lastMatch;
    const own = node.log.termAt(index);
    if (own !== "compacted" && own !== term) {
      node.droppedMessages++; // acknowledges an entry that is not in our log
      return;
    }
    if (index > progress.matchIndex) progress.matchedRound = leader.rounds.current;
    progress.acknowledge(index, round);
    // The peer's log now reaches our log base, with or without the snapshot. The response only
    // confirms the heartbeat's position, and the snapshot may cover later entries that must not be
    // resent.
    if (progress.state === "snapshot" && index >= node.log.base.index) {
      probeLogEnd(node, leader, peer, progress);
    }
  } else if (result.kind === "conflict" && progress.state !== "snapshot") {
    if (progress.nextIndex <= node.log.base.index) {
      // The next entry to send has been compacted, and the peer lacks our log base. No hint can
      // change that, so the next request is a snapshot.
      progress.becomeProbe(progress.nextIndex);
      return;
    }
    const next = nextToTry(node, result);
    // A rejection of the latest request always points between the match index and the next index.
    // Any other is stale, duplicated, or from a peer that lost its log. Following it would start a
    // second or endless chain of probes.
    if (next > progress.matchIndex && next < progress.nextIndex) {
      progress.refuse(next, leader.rounds.current);
    }
  }
}

/**
 * Whether a response to a later request shows that the peer has lost entries it acknowledged,
 * meaning its disk was rolled back. The peer must no longer count toward a quorum, because those
 * entries may have been committed on its acknowledgment.
 */
function hasLostEntries(
  { matchIndex, matchedRound }: Progress,
  { result, round }: AppendEntriesResponse,
): boolean {
  if (result.kind !== "conflict" || result.term !== undefined) return false;
  return result.index <= matchIndex && round !== undefined && round > matchedRound;
}

/**
 * Picks the next index to probe from a rejection's hint (end of §5.3). If we have the conflicting
 * term, it is the index after our last entry in that term. Otherwise it is the lower of the peer's
 * first index in that term and the index after our last entry of an earlier term.
 */
function nextToTry(node: RaftState, conflict: AppendResult & { kind: "conflict" }): LogIndex {
  if (conflict.term === undefined) return conflict.index;
  const afterOurs = (node.log.lastIndexUpToTerm(conflict.term) + 1) as LogIndex;
  const shared = node.log.termAt((afterOurs - 1) as LogIndex) === conflict.term;
  return shared || afterOurs < conflict.index ? afterOurs : conflict.index;
}
