import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { encodeOutcome, encodeSession } from "../sessions/session-codec.ts";
import type { SessionView } from "../sessions/session-table.ts";
import { encodeEndedLease, encodeLease, encodeLeaseState } from "./lease-codec.ts";
import type { LeaseView } from "./lease-table.ts";
import { numberedKey } from "./numbered-key.ts";

/**
 * Key prefixes of the lease and session records in a snapshot, in order: ended leases with an
 * alias, the lease state, the leases, then each session followed by its outcomes.
 */
export const LEASE_NAMESPACE = Object.freeze({
  /** An `EndedLease`, keyed by the prefix, the revision at which it ended, and its ID. */
  endedLease: 0x2f,
  /** A single `LeaseState` record, whose key is just the prefix. */
  leaseState: 0x30,
  /** A `LeaseRecord`, keyed by the prefix and the ID. */
  lease: 0x31,
  /**
   * A `SessionRecord`, keyed by the prefix and the ID. The key of a `SessionOutcome` also has a
   * sequence number.
   */
  session: 0x32,
});

/**
 * Yields leases and sessions as snapshot records. A store that never had any yields none, so that
 * older versions can read its snapshots.
 */
export function* leaseSnapshotRecords(
  leases: LeaseView,
  sessions: SessionView,
): Generator<SnapshotRecord, void> {
  for (const { revision, id, alias } of leases.endedLeases?.() ?? []) {
    const key = numberedKey(LEASE_NAMESPACE.endedLease, revision, id);
    yield { key, value: encodeEndedLease(alias) };
  }
  const state = encodeLeaseState(leases.clock);
  if (state.length > 0) yield { key: numberedKey(LEASE_NAMESPACE.leaseState), value: state };
  for (const lease of leases.leases()) {
    yield { key: numberedKey(LEASE_NAMESPACE.lease, lease.id), value: encodeLease(lease) };
  }
  const { session: namespace } = LEASE_NAMESPACE;
  for (const session of sessions.sessions()) {
    yield { key: numberedKey(namespace, session.id), value: encodeSession(session) };
    for (const [sequence, outcome] of sessions.outcomes(session.id)) {
      yield { key: numberedKey(namespace, session.id, sequence), value: encodeOutcome(outcome) };
    }
  }
}
