import { type DeleteCommand, keyToString } from "@d-engine/codec";
import type { KvStore } from "../kv-store.js";
import type { WriteOutcome } from "../write-outcome.js";

/** Deletes a key. Deleting a missing key succeeds and changes nothing. */
export function applyDelete(store: KvStore, command: DeleteCommand): WriteOutcome {
  const key = keyToString(command.key);
  const row = store.find(key);
  if (row !== undefined) store.remove(row);
  store.commit();
  return { succeeded: true, revision: store.revision, existed: row !== undefined };
}
