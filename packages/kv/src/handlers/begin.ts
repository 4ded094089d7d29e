import type { KvStore } from "../kv-store.js";
import type { WriteOutcome } from "../write-outcome.js";

/** Moves a new store to revision 1, so that its first write gets revision 2, as in etcd. */
export function applyBegin(store: KvStore): WriteOutcome {
  store.begin();
  return { succeeded: true, revision: store.revision, existed: false };
}
