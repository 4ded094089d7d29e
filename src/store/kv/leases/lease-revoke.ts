import type { LeaseRevokeCommand } from "@d-engine/codec";
import type { InParts } from "../parts.js";
import type { WriteOutcome } from "../write-outcome.js";
import { endLeases, type LeaseStore, refused } from "./lease-store.js";
import { leaseNotFound } from "./lease-table.js";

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
