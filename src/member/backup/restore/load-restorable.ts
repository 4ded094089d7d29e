import { createHash } from "node:crypto";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { PageStore } from "../../../raft/ports/page-store.ts";
import {
  type BackupSource,
  snapshotOf,
  unchangedSnapshot,
  verifySource,
} from "../format/backup-file.ts";
import type { StoredBackup } from "../format/backup-name.ts";
import { corrupt } from "../format/corrupt.ts";
import { loadStore } from "../format/load-backup.ts";
import { readSnapshotHead } from "../format/snapshot-head.ts";
import { snapshotPieces } from "../format/snapshot-pieces.ts";
import { backupSource } from "../targets/backup-source.ts";
import { type Replayed, type ReplaySetup, replayPieces } from "./replay-pieces.ts";

/** A verified state that a data directory can be made from. */
export interface Restorable extends Replayed {
  readonly revision: number;
  readonly authRevision: number;
  /** The same wherever the same state is loaded. */
  readonly checksum: string;
  /** The checksum of the full backup alone. */
  readonly backupChecksum: string;
  /** Streams the state as a snapshot. A restore replaces its members. */
  snapshot(members: MembershipConfiguration): AsyncIterable<Uint8Array>;
}

/**
 * Reads a plan's backup and pieces. With pieces, the store is loaded into `scratch`, or else into
 * memory.
 *
 * @throws EngineError `DATA_CORRUPTION` if the backup is damaged or is not what its name says
 */
export async function loadRestorable(
  setup: Omit<ReplaySetup, "machine" | "pages"> & { readonly cacheBytes: number | undefined },
  scratch: PageStore | undefined,
): Promise<Restorable> {
  const { target, key, plan } = setup;
  const { backup, store } = plan;
  const source = backupSource(target, backup, key);
  if (plan.end === backup) {
    const { checksum } = await verifySource(source);
    const { revision } = await readSnapshotHead(source.read());
    checkRevision(source, backup, revision);
    const { atMs, authRevision } = backup;
    const replayed = { atMs, pieces: 0, isComplete: false, store };
    const snapshot = () => unchangedSnapshot(source, checksum);
    return { ...replayed, revision, authRevision, checksum, backupChecksum: checksum, snapshot };
  }
  let backupChecksum = "";
  const sealed = async function* () {
    backupChecksum = yield* snapshotOf(source);
  };
  const { machine, meta, pages } = await loadStore(sealed(), scratch, setup.cacheBytes);
  checkRevision(source, backup, machine.revision);
  const replayed = await replayPieces({ ...setup, machine, pages });
  const { lastApplied: index, revision } = machine;
  const lastIncluded = { ...meta.lastIncluded, index };
  const createdAtMs = index === meta.lastIncluded.index ? meta.createdAtMs : replayed.atMs;
  const state = { meta: { ...meta, createdAtMs, lastIncluded }, stateMachine: machine };
  return {
    ...replayed,
    revision,
    authRevision: machine.auth.revision,
    checksum: createHash("sha256").update(`${backupChecksum} ${index}`).digest("hex"),
    backupChecksum,
    snapshot: (configuration) => snapshotPieces({ ...state, configuration }),
  };
}

/** Plain backups, and those of version 0.3.0, do not authenticate their names. */
function checkRevision(source: BackupSource, backup: StoredBackup, revision: number): void {
  if (revision >= backup.revision) return;
  corrupt(source.name, `was renamed: it holds revision ${revision}, not ${backup.revision}`);
}
