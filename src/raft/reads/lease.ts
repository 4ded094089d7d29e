import type { NodeId } from "../../base/ids.ts";
import { allVoters, quorumValue, type VoterSets } from "../quorum/voter-sets.ts";

/** The lease information from a voter's latest response. */
export interface LeaseGrant {
  /** When the acknowledged round was sent, on this node's clock. */
  readonly sentMs: number;
  /** How long after responding the voter has promised not to vote for another node. */
  readonly promisedTimeoutMs: number;
}

/**
 * Returns the time until which a leader may serve lease reads. The lease starts when the latest
 * round acknowledged by a quorum was *sent*. It lasts for the configured duration or the quorum's
 * shortest promise minus clock drift, whichever is less (rule: lease-timeouts). The leader needs no
 * promise from itself, since it steps down before voting for another node.
 */
export function leaseUntilMs(
  sets: VoterSets,
  self: NodeId,
  grantOf: (id: NodeId) => LeaseGrant | undefined,
  limits: { readonly leaseDurationMs: number; readonly clockDriftMax: number },
): number {
  const sentMs = (id: NodeId): number => {
    if (id === self) return Number.POSITIVE_INFINITY;
    return grantOf(id)?.sentMs ?? Number.NEGATIVE_INFINITY;
  };
  const start = quorumValue(sets, sentMs);
  if (start === Number.POSITIVE_INFINITY) return start; // a single voter needs no confirmation
  if (start === Number.NEGATIVE_INFINITY) return start;
  let duration = limits.leaseDurationMs;
  for (const voter of allVoters(sets)) {
    if (voter === self || sentMs(voter) < start) continue;
    const promised = (grantOf(voter)?.promisedTimeoutMs ?? 0) * (1 - limits.clockDriftMax);
    if (promised < duration) duration = promised;
  }
  return start + duration;
}
