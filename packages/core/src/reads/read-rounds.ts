import { isVoter } from "../quorum/voter-sets.js";
import { beginRound, sendHeartbeat } from "../replication.js";
import type { LeaderRole } from "../role.js";
import type { RaftState } from "../state.js";

/** All peers are asked again after this part of a heartbeat interval, so that the quickest may change. */
const narrowShare = 0.1;

/**
 * Begins the round for reads that have queued behind the round `confirmed`. It goes only to the voters that
 * answered that one, because a majority is enough and each further peer costs both sides a message and a
 * wake-up. Over long distances, where rounds are few anyway, every round goes to all peers.
 *
 * This decides who is asked, never what counts as confirmed, and a narrow round is no heartbeat.
 */
export function beginFollowingRound(node: RaftState, leader: LeaderRole, confirmed: number): void {
  const { rounds, progress } = leader;
  if (node.nowMs - leader.askedAllMs >= narrowShare * node.options.heartbeatIntervalMs) {
    beginRound(node, leader);
    return;
  }
  leader.narrowRound = rounds.begin(node.nowMs);
  for (const [id, peer] of progress) {
    if (peer.ackedRound >= confirmed && isVoter(node.voters, id)) {
      sendHeartbeat(node, leader, id, peer);
    }
  }
}

/** Whether reads depend on voters that may have stalled. The next tick then asks all peers. */
export function awaitsNarrowRound({ narrowRound, rounds, reads }: LeaderRole): boolean {
  return narrowRound === rounds.current && reads.newestRound !== 0;
}
