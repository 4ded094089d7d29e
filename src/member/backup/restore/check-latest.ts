import type { PageStore } from "../../../raft/ports/page-store.ts";
import { KvBackupTransform } from "../../../store/kv/snapshot/restore-backup.ts";
import { corrupt } from "../format/corrupt.ts";
import { type SnapshotSummary, summaryOf } from "../format/inspect-snapshot.ts";
import { readSnapshotHead } from "../format/snapshot-head.ts";
import { backupSource } from "../targets/backup-source.ts";
import { type LatestOptions, type LoadedLatest, loadLatest } from "./load-latest.ts";
import { restoredRecord } from "./restore-backup.ts";

export interface CheckedLatest extends LoadedLatest {
  /** Describes the state after the last piece. */
  readonly summary: SnapshotSummary;
  /** The keys that a restore drops, because they are attached to a lease. */
  readonly droppedKeys: number;
}

/**
 * Takes the steps of a restore, but discards the result instead of writing a directory. `onBytes`
 * receives the progress of the last step. Rejects like `loadLatest`.
 */
export async function checkLatest(
  options: LatestOptions,
  scratch?: PageStore,
  onBytes?: (done: number) => void,
): Promise<CheckedLatest> {
  const loaded = await loadLatest(options, scratch);
  const source = backupSource(options.target, loaded.backup, options.key);
  const { configuration } = await readSnapshotHead(source.read());
  const members = configuration ?? corrupt(source.name, "has no list of members");
  const transform = new KvBackupTransform({ createdAtMs: loaded.state.atMs });
  const summary = await summaryOf(loaded.state.snapshot(members), "keyValue", (part) => {
    for (const record of part.records) restoredRecord(record, transform);
    onBytes?.(part.bytes);
  });
  transform.end();
  return { ...loaded, summary, droppedKeys: transform.droppedKeys };
}
