import { EngineError } from "../../../base/errors.ts";
import { LOG_ORIGIN } from "../../../base/ids.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import { SNAPSHOT_NAMESPACE, type SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { KvBackupTransform } from "../../../store/kv/snapshot/restore-backup.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { encodeConfigurationRecord } from "../../../wire/codec/configuration-record.ts";
import { encodeSnapshotMeta, type SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../../wire/codec/snapshot-records.ts";
import { newerVersion } from "../../../wire/codec/unknown-field.ts";
import { readSnapshot, type SnapshotPieces } from "../format/read-snapshot.ts";

/** Rewrites a backup's state machine records for a new cluster. Use one instance per backup. */
export interface BackupTransform {
  /** Returns the record to write in place of this one, or `undefined` to drop it. */
  next(record: SnapshotRecord): SnapshotRecord | undefined;
  /** Called after the last record. Throws if records are missing. */
  end(): void;
}

export interface RestoreBackupOptions {
  /** The new cluster's members, including at least one voter. Must be the same on every member. */
  readonly members: readonly Member[];
  /** The transform for a custom state machine. @defaultValue the key-value store's transform */
  readonly stateMachine?: BackupTransform;
}

/**
 * Converts a backup into the initial snapshot of a new cluster. The revision is raised by 10^9 and
 * older history is compacted, so that no revision or fencing token of the old cluster is issued
 * again. Keys attached to a granted lease are dropped, so that no lock is restored. Keys with `ttlMs`
 * or `expiresAt` keep their end times. The old membership is discarded.
 *
 * Two clusters restored like this from one backup issue the same revisions. `restoreDirectory`
 * avoids that.
 *
 * The snapshot keeps the backup's log position, and the new log starts after it. *Every* member
 * must therefore start from this snapshot, or a majority that started empty could elect a leader
 * without the data. The same backup and members always yield the same bytes. Give the new cluster
 * its own id, so that it never talks to the old cluster.
 *
 * Rejects with `INVALID_REQUEST` for invalid members, and with `DATA_CORRUPTION` or
 * `VERSION_MISMATCH` for an unreadable backup. After a rejection, discard all earlier output.
 *
 * @example
 * for await (const piece of restoreBackup(backup.pieces(256 * 1024), { members })) {
 *   await writer.write(piece);
 * }
 * await writer.commit();
 */
export async function* restoreBackup(
  pieces: SnapshotPieces,
  options: RestoreBackupOptions,
): AsyncGenerator<Uint8Array> {
  const { members, stateMachine } = options;
  yield* restoredPieces(pieces, {
    members,
    transformOf: ({ createdAtMs }) => stateMachine ?? new KvBackupTransform({ createdAtMs }),
  });
}

interface Conversion extends Pick<RestoreBackupOptions, "members"> {
  /** The system records that the new cluster starts with. @defaultValue none */
  readonly system?: readonly SnapshotRecord[];
  readonly transformOf: (meta: SnapshotMeta) => BackupTransform;
}

/** Implements `restoreBackup`. */
export async function* restoredPieces(
  pieces: SnapshotPieces,
  { members, system = [], transformOf }: Conversion,
): AsyncGenerator<Uint8Array> {
  const configuration = configurationRecord(members);
  let transform: BackupTransform | undefined;
  for await (const { meta, records } of readSnapshot(pieces)) {
    if (transform === undefined) {
      transform = transformOf(meta);
      yield encodeSnapshotMeta(meta);
      yield encodeSnapshotRecords([configuration, ...system]);
    }
    const restored: SnapshotRecord[] = [];
    for (const record of records) {
      const kept = restoredRecord(record, transform);
      if (kept !== undefined) restored.push(kept);
    }
    if (restored.length > 0) yield encodeSnapshotRecords(restored);
  }
  transform?.end();
}

/** Returns what a restore makes of one record. */
export function restoredRecord(
  record: SnapshotRecord,
  transform: BackupTransform,
): SnapshotRecord | undefined {
  const namespace = record.key[0]!;
  if (namespace >= SNAPSHOT_NAMESPACE.stateMachineFrom) return transform.next(record);
  const { configuration, system } = SNAPSHOT_NAMESPACE;
  if (namespace === configuration || namespace === system) return undefined;
  throw newerVersion(`the backup has a record of namespace 0x${namespace.toString(16)}`);
}

/** Builds the configuration record of a new cluster, positioned before its first log entry. */
function configurationRecord(given: readonly Member[]): SnapshotRecord {
  if (!given.some(({ status }) => status === "active")) {
    throw new EngineError("INVALID_REQUEST", "a restored cluster needs at least one voter");
  }
  const members = [...given].sort((a, b) => a.id - b.id);
  try {
    return {
      key: Uint8Array.of(SNAPSHOT_NAMESPACE.configuration),
      value: encodeConfigurationRecord({ logId: LOG_ORIGIN, members, outgoingVoters: undefined }),
    };
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    throw new EngineError("INVALID_REQUEST", `bad members: ${cause.message}`, { cause });
  }
}
