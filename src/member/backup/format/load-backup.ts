import { EngineError } from "../../../base/errors.ts";
import type { PageStore } from "../../../raft/ports/page-store.ts";
import { SNAPSHOT_NAMESPACE } from "../../../raft/ports/state-machine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { KvView } from "../../../store/kv/kv-view.ts";
import { openScratchPages } from "../../../store/storage/node/open-file-storage.ts";
import type { SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { OfflinePages } from "./offline-pages.ts";
import { readSnapshot, type SnapshotPieces } from "./read-snapshot.ts";

/**
 * Loads the key-value store from a backup or snapshot. The view cannot be closed, so it has no
 * files, and the whole store is in memory.
 *
 * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`
 */
export async function loadBackup(pieces: SnapshotPieces): Promise<KvView> {
  return (await loadStore(pieces)).machine.view();
}

/** Calls `use` with a store for pages in `directory`, which is removed before and afterwards. */
export async function withScratchPages<Result>(
  directory: string,
  use: (scratch: PageStore) => Promise<Result>,
): Promise<Result> {
  const scratch = await openScratchPages(directory);
  try {
    return await use(scratch.store);
  } finally {
    await scratch.close();
  }
}

export interface LoadedStore {
  readonly machine: KvStateMachine;
  readonly meta: SnapshotMeta;
  /** `undefined` if the whole store is in memory. */
  readonly pages: OfflinePages | undefined;
}

/** Like `loadBackup`, for a caller that applies commands, or limits memory with `scratch`. */
export async function loadStore(
  pieces: SnapshotPieces,
  scratch?: PageStore,
  cacheBytes?: number,
): Promise<LoadedStore> {
  const sizes = cacheBytes === undefined ? {} : { cacheBytes, changedBytesMax: cacheBytes };
  const machine = new KvStateMachine(undefined, sizes);
  const pages = scratch && new OfflinePages(scratch, machine.paged);
  const restoration = machine.restore();
  let meta: SnapshotMeta | undefined;
  for await (const part of readSnapshot(pieces)) {
    meta = part.meta;
    for (const record of part.records) {
      if (record.key[0]! >= SNAPSHOT_NAMESPACE.stateMachineFrom) restoration.add(record);
    }
    await pages?.spillIfDue(restoration.changedPages!);
  }
  if (meta === undefined) throw new EngineError("DATA_CORRUPTION", "the backup is empty");
  restoration.finish(meta.lastIncluded.index);
  return { machine, meta, pages };
}
