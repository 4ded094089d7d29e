import type { LogIndex } from "../../../base/ids.ts";
import type { LeaseGrantCommand } from "../../../wire/codec/kv-command.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { OWN_LEASE_IDS_FROM } from "./lease.ts";
import { type LeaseStore, refused } from "./lease-store.ts";
import type { LeaseTable } from "./lease-table.ts";

/**
 * Grants a lease starting at the state machine's time, which the command's timestamp has just
 * advanced. Does not advance the revision. If the store chooses the ID, it uses the entry's log
 * index, or else the next free ID. For an aliased lease, it counts down from the highest ID, since
 * etcd clients rarely pick IDs that high.
 */
export function applyLeaseGrant(
  store: LeaseStore,
  command: LeaseGrantCommand,
  index: LogIndex,
  owner = "",
): WriteOutcome {
  const { leases, sessions, revision } = store;
  const { ttlMs, session, alias, keysMax } = command;
  const id = leases.idOf(command.id, alias);
  if (id !== 0 && leases.get(id) !== undefined) {
    const message = `lease ${alias ?? id} already exists; choose another id, or 0 to let the store choose`;
    return refused(store, { code: "LEASE_EXISTS", message });
  }
  const others = { ...(alias && { alias }), ...(keysMax && { keysMax }) };
  const lease = leases.grant(idFor(leases, command, index), ttlMs, session, others);
  if (session) sessions.begin(lease.id, 0, owner);
  const detail = { kind: "lease", id: lease.id, ttlMs } as const;
  return { succeeded: true, revision, existed: false, detail };
}

function idFor(leases: LeaseTable, { id, alias }: LeaseGrantCommand, index: LogIndex): number {
  if (id !== 0) return id;
  const step = alias === undefined ? 1 : -1;
  let free = alias === undefined ? index : OWN_LEASE_IDS_FROM - index;
  while (leases.get(free) !== undefined) free += step;
  return free;
}
