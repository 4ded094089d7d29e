import { resolve } from "node:path";
import type { LogId, LogIndex, Term } from "../../../base/ids.ts";
import { SNAPSHOT_NAMESPACE, type SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import {
  type ForeignState,
  foreignStateRecords,
} from "../../../store/kv/snapshot/foreign-state.ts";
import { KvSnapshotReader } from "../../../store/kv/snapshot/store-reader.ts";
import { fillDataDirectory } from "../../../store/storage/node/open-file-storage.ts";
import { encodeConfigurationRecord } from "../../../wire/codec/configuration-record.ts";
import { encodeSnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../../wire/codec/snapshot-records.ts";
import {
  derivedIdentity,
  makeFilled,
  type RestoreDirectoryOptions,
  type RestoredDirectory,
} from "./restore-directory.ts";

export interface ImportDirectoryOptions
  extends Omit<RestoreDirectoryOptions, "file" | "backupKey"> {
  readonly state: ForeignState;
  /** A checksum of the import's source. Must be the same for every member. */
  readonly checksum: string;
}

/**
 * Atomically creates the data directory for one member of a new cluster from another store's state.
 * Revisions continue from the source. Unlike a restore, an import does not bump the revision,
 * because no other cluster is expected to issue the same revisions.
 *
 * @throws EngineError with the same codes as `restoreDirectory`
 */
export async function importDirectory(options: ImportDirectoryOptions): Promise<RestoredDirectory> {
  const { state, checksum } = options;
  const dataDir = resolve(options.dataDir);
  const identity = derivedIdentity(options, ["restored", checksum]);
  await fillWithForeignState(dataDir, identity, state);
  return { identity, checksum, dataDir };
}

/** Implements `importDirectory`. `system` are the system records that the cluster starts with. */
export function fillWithForeignState(
  dataDir: string,
  identity: NodeIdentity,
  state: ForeignState,
  system: readonly SnapshotRecord[] = [],
): Promise<void> {
  return fillDataDirectory(dataDir, (made) =>
    makeFilled(made, identity, firstEntry, snapshotOf(identity, state, system)),
  );
}

/** A synthetic log position that represents the source store's whole history. */
const firstEntry: LogId = { index: 1 as LogIndex, term: 1 as Term };

async function* snapshotOf(
  { bootstrap }: NodeIdentity,
  state: ForeignState,
  system: readonly SnapshotRecord[],
): AsyncGenerator<Uint8Array> {
  const authorId = bootstrap.members[0]!.id;
  yield encodeSnapshotMeta({ createdAtMs: 0, authorId, lastIncluded: firstEntry });
  const key = Uint8Array.of(SNAPSHOT_NAMESPACE.configuration);
  yield encodeSnapshotRecords([{ key, value: encodeConfigurationRecord(bootstrap) }, ...system]);
  let batch: SnapshotRecord[] = [];
  let bytes = 0;
  const reader = new KvSnapshotReader();
  for (const record of foreignStateRecords(state)) {
    // Validate each record now, so that bad data fails the import instead of the node's startup.
    reader.read(record);
    batch.push(record);
    bytes += record.key.length + record.value.length;
    if (bytes < pieceBytes) continue;
    yield encodeSnapshotRecords(batch);
    batch = [];
    bytes = 0;
  }
  yield encodeSnapshotRecords(batch);
}

const pieceBytes = 64 * 1024;
