import { EngineError, SNAPSHOT_NAMESPACE } from "@d-engine/core";
import { KvStateMachine, type KvView } from "@d-engine/kv";
import { readSnapshot, type SnapshotPieces } from "./read-snapshot.js";

/**
 * Loads the key-value store from a backup or snapshot. Uses as much memory as a node would.
 *
 * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`
 */
export async function loadBackup(pieces: SnapshotPieces): Promise<KvView> {
  const store = new KvStateMachine();
  const restoration = store.restore();
  let lastIndex: Parameters<typeof restoration.finish>[0] | undefined;
  for await (const { meta, records } of readSnapshot(pieces)) {
    lastIndex = meta.lastIncluded.index;
    for (const record of records) {
      if (record.key[0]! >= SNAPSHOT_NAMESPACE.stateMachineFrom) restoration.add(record);
    }
  }
  if (lastIndex === undefined) throw new EngineError("DATA_CORRUPTION", "the backup is empty");
  restoration.finish(lastIndex);
  return store.view();
}
