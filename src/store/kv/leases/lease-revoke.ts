import type { LeaseRevokeCommand } from "../../../wire/codec/kv-command.ts";
import type { InParts } from "../parts.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { endLeases, type LeaseStore, refused } from "./lease-store.ts";
import { leaseNotFound } from "./lease-table.ts";

/**
 * Revokes a lease and deletes its keys in one revision. A lease without keys creates no revision.
 */
export function* leaseRevokeInParts(
  store: LeaseStore,
  command: LeaseRevokeCommand,
): InParts<WriteOutcome> {
  const { leases } = store;
  const id = leases.idOf(command.id, command.alias);
  if (leases.granted(id) === undefined) return refused(store, leaseNotFound(id));
  const deleted = leases.keyCount(id);
  yield* endLeases(store, [id]);
  const detail = { kind: "deleted", deleted } as const;
  return { succeeded: true, revision: store.revision, existed: true, detail };
}
