import { isVoter } from "../quorum/voter-sets.ts";
import { beginRound, sendHeartbeat } from "../replication.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";

/** After this fraction of a heartbeat interval, ask all peers again to find the fastest. */
const narrowRoundFraction = 0.1;

/**
 * Starts the round for reads that queued during round `confirmed`. It goes only to the voters that
 * acknowledged that round: a majority is enough, and each extra peer costs both sides a message and
 * a wake-up. On high-latency links, where rounds are rare anyway, every round goes to all peers.
 *
 * This affects only which peers are asked, never what counts as confirmed. Such a narrow round does
 * not count as a heartbeat.
 */
export function beginFollowingRound(node: RaftState, leader: LeaderRole, confirmed: number): void {
  const { rounds, progress } = leader;
  if (node.nowMs - leader.askedAllMs >= narrowRoundFraction * node.options.heartbeatIntervalMs) {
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

/** Whether reads are waiting on a majority-only round. If so, the next tick asks all peers. */
export function awaitsNarrowRound({ narrowRound, rounds, reads }: LeaderRole): boolean {
  return narrowRound === rounds.current && reads.newestRound !== 0;
}
