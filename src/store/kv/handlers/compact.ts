import type { CompactCommand } from "@d-engine/codec";
import { compacted, futureRevision } from "../history/revision-refusals.js";
import type { KvStore } from "../kv-store.js";
import { refused } from "../leases/lease-store.js";
import type { WriteOutcome } from "../write-outcome.js";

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
