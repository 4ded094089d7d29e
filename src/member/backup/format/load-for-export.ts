import { EngineError } from "../../../base/errors.ts";
import type { PageStore } from "../../../raft/ports/page-store.ts";
import { SNAPSHOT_NAMESPACE } from "../../../raft/ports/state-machine.ts";
import type { KvView } from "../../../store/kv/kv-view.ts";
import { ExportRestoration } from "../../../store/kv/snapshot/export-restoration.ts";
import type { SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { Spiller } from "../../node/driver/checkpoints/flush-pages.ts";
import { readSnapshot, type SnapshotPieces } from "./read-snapshot.ts";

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
