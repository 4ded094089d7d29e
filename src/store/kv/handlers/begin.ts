import type { BeginCommand } from "../../../wire/codec/kv-command.ts";
import type { KvStore } from "../kv-store.ts";
import type { WriteOutcome } from "../write-outcome.ts";

/**
 * Moves a new store to revision 1, so that its first write gets revision 2, as in etcd. Or raises
 * the revision of a restored store, unless it has been written to or raised since the restore
 * (rule: restore-as-new-cluster).
 */
export function applyBegin(store: KvStore, command: BeginCommand): WriteOutcome {
  if (!raisesRevision(command)) store.begin();
  else if (store.revision === (command.fromRevision ?? 0)) store.skipTo(command.toRevision ?? 0);
  return { succeeded: true, revision: store.revision, existed: false };
}

/** Whether this is the form of `begin` that only the leader of a restored cluster proposes. */
export function raisesRevision(command: BeginCommand): boolean {
  return (command.fromRevision ?? command.toRevision) !== undefined;
}
