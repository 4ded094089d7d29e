import type { SnapshotMeta } from "@d-engine/codec";
import { EngineError, SNAPSHOT_NAMESPACE } from "@d-engine/core";
import type { PageStore } from "@d-engine/core/internal";
import type { KvView } from "@d-engine/kv";
import { ExportRestoration } from "@d-engine/kv/internal";
import { Spiller } from "@d-engine/node/internal";
import { readSnapshot, type SnapshotPieces } from "./read-snapshot.js";

export interface ExportedStore {
  /** Has keys, leases and users, but no history or sessions. */
  readonly view: KvView;
  readonly leases: number;
  readonly meta: SnapshotMeta;
}

/**
 * Loads the current state of a snapshot into `scratch`, which must stay open while the view is used.
 * Keys without `prefix` are left out.
 *
 * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`
 */
export async function loadForExport(
  pieces: SnapshotPieces,
  scratch: PageStore,
  prefix = "",
): Promise<ExportedStore> {
  const restoration = new ExportRestoration(scratch, prefix);
  const { changedPages } = restoration;
  // Pages are appended, so every file keeps some that are in use.
  const spiller = new Spiller(scratch, { needs: () => true }, true);
  let meta: SnapshotMeta | undefined;
  for await (const part of readSnapshot(inSmallPieces(pieces))) {
    meta = part.meta;
    for (const record of part.records) {
      if (record.key[0]! >= SNAPSHOT_NAMESPACE.stateMachineFrom) restoration.add(record);
    }
    if (spiller.isDue(changedPages)) await spiller.spill(changedPages);
  }
  if (meta === undefined) throw new EngineError("DATA_CORRUPTION", "the backup is empty");
  return {
    view: restoration.finish(meta.lastIncluded.index),
    leases: restoration.leaseCount,
    meta,
  };
}

/** The records of a larger piece outlive V8's young generation, which costs up to 90 MB. */
const smallPieceBytes = 16 * 1024;

async function* inSmallPieces(pieces: SnapshotPieces): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length; at += smallPieceBytes) {
      yield piece.subarray(at, at + smallPieceBytes);
    }
  }
}
