import { LOG_ORIGIN, type NodeId } from "../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { openScratchPages } from "../../../store/storage/node/open-file-storage.ts";
import {
  type BackupSource,
  backupPieces,
  snapshotOf,
  verifyPlainBackup,
} from "../format/backup-file.ts";
import { type LatestOptions, loadLatest } from "./load-latest.ts";

/** A state that backups hold: an unencrypted file, one stored backup, or a point of a target. */
export type BackupPoint =
  | { readonly kind: "file"; readonly file: string }
  | { readonly kind: "stored"; readonly source: BackupSource }
  | { readonly kind: "latest"; readonly latest: LatestOptions };

/** An export is meant to run beside an application, so it trades speed for memory. */
const cacheBytes = 4 * 2 ** 20;

/** A snapshot must have members, but a reader of keys ignores them. */
const anyMembers: MembershipConfiguration = {
  logId: LOG_ORIGIN,
  members: [{ id: 1 as NodeId, address: "localhost:9081", status: "active" }],
  outgoingVoters: undefined,
};

/**
 * Streams a state as a snapshot, which is verified only once the stream has ended. Later writes are
 * replayed in `directory`, which is removed afterwards.
 *
 * @throws the errors of `loadLatest` and `verifyBackup`
 */
export async function* backupSnapshot(
  point: BackupPoint,
  directory: string,
): AsyncGenerator<Uint8Array> {
  if (point.kind === "file") {
    yield* backupPieces(point.file, (await verifyPlainBackup(point.file)).bytes);
  } else if (point.kind === "stored") {
    yield* snapshotOf(point.source);
  } else {
    const scratch = await openScratchPages(directory);
    try {
      const { state } = await loadLatest({ ...point.latest, cacheBytes }, scratch.store);
      yield* state.snapshot(anyMembers);
    } finally {
      await scratch.close();
    }
  }
}
