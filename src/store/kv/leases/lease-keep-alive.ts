import type { LeaseKeepAliveCommand } from "@d-engine/codec";
import type { WriteOutcome } from "../write-outcome.js";
import { type LeaseStore, refused } from "./lease-store.js";
import { leaseNotFound } from "./lease-table.js";

/**
 * Renews a lease for its full TTL, without advancing the revision. An overdue lease can be renewed
 * until a command expires it. If the two race, log order decides: an expire command that comes
 * after the renewal carries a stale deadline and is ignored.
 */
export function applyLeaseKeepAlive(
  store: LeaseStore,
  command: LeaseKeepAliveCommand,
): WriteOutcome {
  const { leases, revision } = store;
  const id = leases.idOf(command.id, command.alias);
  const lease = leases.granted(id);
  if (lease === undefined) return refused(store, leaseNotFound(id));
  const { ttlMs } = leases.keepAlive(lease);
  return { succeeded: true, revision, existed: true, detail: { kind: "lease", id, ttlMs } };
}
