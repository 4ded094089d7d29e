import { keyToString } from "../../../wire/codec/key-string.ts";
import type { DeleteCommand } from "../../../wire/codec/write-command.ts";
import type { KvStore } from "../kv-store.ts";
import type { WriteOutcome } from "../write-outcome.ts";

/** Deletes a key. Deleting a missing key succeeds and changes nothing. */
export function applyDelete(store: KvStore, command: DeleteCommand): WriteOutcome {
  const existed = removeKey(store, command.key) > 0;
  store.commit();
  return { succeeded: true, revision: store.revision, existed };
}

/** Deletes a key and returns the number of keys deleted. The caller commits the revision. */
export function removeKey(store: KvStore, key: Uint8Array): 0 | 1 {
  return store.remove(keyToString(key)) ? 1 : 0;
}
