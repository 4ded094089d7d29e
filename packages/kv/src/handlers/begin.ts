import type { KvStore } from "../kv-store.js";
import type { WriteOutcome } from "../write-outcome.js";

/**
 * Moves an untouched store to revision 1, so that its first write gets revision 2, as in etcd. A
 * no-op for any other store.
 */
export function applyBegin(store: KvStore): WriteOutcome {
  store.begin();
  return { succeeded: true, revision: store.revision, existed: false };
}
