import type { KvStore } from "../kv-store.js";
import type { WriteOutcome } from "../write-outcome.js";

/** If the store is untouched, moves it to revision 1, so its first write gets 2, as in etcd. */
export function applyBegin(store: KvStore): WriteOutcome {
  store.begin();
  return { succeeded: true, revision: store.revision, existed: false };
}
