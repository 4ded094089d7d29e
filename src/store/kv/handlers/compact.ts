import type { CompactCommand } from "../../../wire/codec/kv-command.ts";
import { compacted, futureRevision } from "../history/revision-refusals.ts";
import type { KvStore } from "../kv-store.ts";
import { refused } from "../leases/lease-store.ts";
import type { WriteOutcome } from "../write-outcome.ts";

/**
 * Discards values overwritten or deleted before a revision, at the same log position on every
 * replica. Does not advance the revision.
 */
export function applyCompact(store: KvStore, { revision }: CompactCommand): WriteOutcome {
  const { history, leases } = store;
  if (revision > store.revision) return refused(store, futureRevision(revision, store.revision));
  if (revision <= history.oldestRevision) {
    return refused(store, compacted(revision, history.oldestRevision));
  }
  history.compact(revision);
  leases.compact(history.oldestEventRevision);
  return { succeeded: true, revision: store.revision, existed: false };
}
