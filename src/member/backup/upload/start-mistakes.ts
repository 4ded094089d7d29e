import { isEngineError } from "../../../base/errors.ts";
import { pointText } from "../catalog/choose-backup.ts";
import type { Catalog, StoredLine } from "../catalog/stored-line.ts";
import { Succession } from "../catalog/succession.ts";
import type { BackupKey } from "../format/backup-key.ts";
import { readPiece } from "../targets/backup-source.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode } from "./backed-up-node.ts";

/**
 * Returns a warning if a store's first listing suggests that the store was started with a mistake
 * that would otherwise show only at the next restore. Each case may also be intended.
 */
export async function findStartMistake(
  target: BackupTarget,
  catalog: Catalog,
  store: StoredLine,
  { origin }: Pick<BackedUpNode, "origin">,
  key: BackupKey,
): Promise<string | undefined> {
  // `ContinuousBackup` notices a different key in the store's own backups.
  if (store.head !== undefined) return missingKey(target, store, key);
  const { current } = new Succession(catalog);
  const original = current.find(({ clusterId }) => clusterId === store.clusterId);
  if (original !== undefined) return missingKey(target, original, key);
  if (origin === undefined)
    return store.id === store.clusterId ? otherStore(target, current[0]) : undefined;
  const parent = catalog.get(origin.parent ?? "");
  return parent && (missingKey(target, parent, key) ?? (await differentKey(target, parent, key)));
}

function otherStore(target: BackupTarget, other: StoredLine | undefined): string | undefined {
  if (other === undefined) return undefined;
  return (
    `this store has no backups yet, but ${target.describe("")} has those of the store ` +
    `${other.clusterId}, up to ${pointText(other.head!)}. If you meant to continue with that data, ` +
    `stop, and restore it into an empty directory with --cluster ${other.clusterId}. Otherwise, ` +
    "give this store its own backupTo"
  );
}

function missingKey(target: BackupTarget, earlier: StoredLine, key: BackupKey) {
  if (key.isSet || earlier.backups.at(-1)?.isEncrypted !== true) return undefined;
  return (
    `backupKey is not set, so new backups in ${target.describe("")} are not encrypted, although ` +
    "the earlier ones are; set backupKey, unless that is intended"
  );
}

async function differentKey(target: BackupTarget, parent: StoredLine, key: BackupKey) {
  const backup = parent.backups.at(-1);
  const start = backup?.isEncrypted ? parent.startOf(backup) : undefined;
  if (start === undefined) return undefined;
  try {
    await readPiece(target, start, key);
    return undefined;
  } catch (error) {
    // This store does not need its parent's files, so their faults must not stop its own backups.
    if (!isEngineError(error) || error.code === "CLOSED") throw error;
    return (
      "cannot read the backups from which this store was restored, so check backupKey, unless " +
      `you have changed it on purpose: ${error.message}`
    );
  }
}
