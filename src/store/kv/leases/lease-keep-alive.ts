import type { LeaseKeepAliveCommand } from "../../../wire/codec/kv-command.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { type LeaseStore, refused } from "./lease-store.ts";
import { leaseNotFound } from "./lease-table.ts";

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
