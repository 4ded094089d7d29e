import { SNAPSHOT_NAMESPACE } from "../../../raft/ports/state-machine.ts";

/**
 * Key prefixes of the store's snapshot records. Records appear in byte order: the state, one record
 * per key, the history events, leases and sessions (`LEASE_NAMESPACE`), users and roles
 * (`AUTH_NAMESPACE`), and the end marker.
 *
 * Later versions add data under new prefixes between these, so older versions reject it instead of
 * silently losing it.
 */
export const KV_NAMESPACE = Object.freeze({
  /** A single `StoreState` record, whose key is just the prefix. */
  state: SNAPSHOT_NAMESPACE.stateMachineFrom,
  /** A `StoreRecord`, keyed by the prefix and the user's key. */
  record: SNAPSHOT_NAMESPACE.stateMachineFrom + 1,
  /** A `StoreEvent`, keyed by the prefix, the revision and the index within it. */
  event: SNAPSHOT_NAMESPACE.stateMachineFrom + 2,
  /** A single `StoreEnd` record, whose key is just the prefix. */
  end: 0x3f,
});
