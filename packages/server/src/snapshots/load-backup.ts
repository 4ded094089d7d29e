import type { SnapshotMeta } from "@d-engine/codec";
import { EngineError, SNAPSHOT_NAMESPACE } from "@d-engine/core";
import { KvStateMachine, type KvView } from "@d-engine/kv";
import { readSnapshot, type SnapshotPieces } from "./read-snapshot.js";

/**
 * Loads the key-value store from a backup or snapshot. Uses as much memory as a node would.
 *
 * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`
 */
export async function loadBackup(pieces: SnapshotPieces): Promise<KvView> {
  return (await loadStore(pieces)).machine.view();
}

/** Like `loadBackup`, for a caller that applies further commands. */
export async function loadStore(
  pieces: SnapshotPieces,
): Promise<{ readonly machine: KvStateMachine; readonly meta: SnapshotMeta }> {
  const machine = new KvStateMachine();
  const restoration = machine.restore();
  let meta: SnapshotMeta | undefined;
  for await (const part of readSnapshot(pieces)) {
    meta = part.meta;
    for (const record of part.records) {
      if (record.key[0]! >= SNAPSHOT_NAMESPACE.stateMachineFrom) restoration.add(record);
    }
  }
  if (meta === undefined) throw new EngineError("DATA_CORRUPTION", "the backup is empty");
  restoration.finish(meta.lastIncluded.index);
  return { machine, meta };
}
