import { compareLogIds, type NodeId } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { MembershipConfiguration } from "../membership/configuration.ts";
import type { RaftStatus } from "../status.ts";

/**
 * Checks the invariants of one node after a step, and those between consecutive steps. `previous`
 * is the status after the preceding step, or `undefined` for the first step since startup.
 * `ClusterChecker` checks invariants that span restarts and nodes.
 *
 * @throws InvariantViolation whose message starts with the id of the violated invariant
 */
export function checkInvariants(status: RaftStatus, previous: RaftStatus | undefined): void {
  checkPositions(status);
  checkRole(status);
  if (previous !== undefined) checkProgress(status, previous);
}

function checkPositions(status: RaftStatus): void {
  const { id, base, last, appliedIndex, commitIndex, durableIndex, term } = status;
  invariant(
    base.index <= appliedIndex && appliedIndex <= commitIndex && commitIndex <= last.index,
    () =>
      `I9: node ${id} has base ${base.index}, applied ${appliedIndex}, commit ${commitIndex}, ` +
      `last ${last.index}`,
  );
  invariant(
    base.index <= durableIndex && durableIndex <= last.index,
    () => `I9: node ${id} has base ${base.index}, durable ${durableIndex}, last ${last.index}`,
  );
  invariant(
    compareLogIds(base, last) <= 0 && last.term <= term,
    () => `I9: node ${id} in term ${term} has an entry of term ${last.term}`,
  );
}

function checkRole(status: RaftStatus): void {
  const { id, role, leaderId, votedFor, last } = status;
  invariant(
    (role === "leader") === (leaderId === id),
    () => `I1: node ${id} is a ${role} but considers ${leaderId} the leader`,
  );
  if (role === "leader" || role === "candidate") {
    invariant(votedFor === id, () => `I1: node ${id} is a ${role} that voted for ${votedFor}`);
  }
  for (const peer of status.peers) {
    invariant(
      peer.matchIndex < peer.nextIndex && peer.nextIndex <= last.index + 1,
      () =>
        `I2: node ${id} has match ${peer.matchIndex} and next ${peer.nextIndex} for peer ` +
        `${peer.id}, but its log ends at ${last.index}`,
    );
  }
}

function isMember({ members, outgoingVoters }: MembershipConfiguration, id: NodeId): boolean {
  return members.some((member) => member.id === id) || outgoingVoters?.includes(id) === true;
}

function checkMonotonic(id: NodeId, field: string, before: number, now: number): void {
  invariant(now >= before, () => `I6: ${field} of node ${id} decreased from ${before} to ${now}`);
}

function checkProgress(status: RaftStatus, previous: RaftStatus): void {
  const { id, term } = status;
  checkMonotonic(id, "term", previous.term, term);
  checkMonotonic(id, "commitIndex", previous.commitIndex, status.commitIndex);
  checkMonotonic(id, "appliedIndex", previous.appliedIndex, status.appliedIndex);
  if (term !== previous.term) return;
  invariant(
    previous.votedFor === undefined || status.votedFor === previous.votedFor,
    () => `I6: node ${id} votes for ${status.votedFor} after ${previous.votedFor} in term ${term}`,
  );
  invariant(
    previous.leaderId === undefined ||
      status.leaderId === undefined ||
      status.leaderId === previous.leaderId,
    () => `I1: node ${id} follows ${status.leaderId} after ${previous.leaderId} in term ${term}`,
  );
  if (status.role !== "leader" || previous.role !== "leader") return;
  invariant(
    status.last.index >= previous.last.index,
    () => `I2: leader ${id} shortens its log from ${previous.last.index} to ${status.last.index}`,
  );
  for (const peer of status.peers) {
    // A new member starts with fresh progress, even if it reuses the id of a removed one.
    if (!isMember(previous.configuration, peer.id)) continue;
    const before = previous.peers.find((other) => other.id === peer.id);
    invariant(
      before === undefined || peer.matchIndex >= before.matchIndex,
      () =>
        `I2: match index of peer ${peer.id} decreased from ${before?.matchIndex} to ${peer.matchIndex}`,
    );
  }
}
