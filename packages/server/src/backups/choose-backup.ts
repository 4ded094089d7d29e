import { EngineError } from "@d-engine/core";
import { RESTORED_REVISION_GAP } from "@d-engine/kv";
import type { StoredBackup } from "./backup-name.js";
import type { BackupTarget } from "./backup-target.js";

const shownMax = 10;

/**
 * Returns the backups that may be restored as "the latest", newest first. `listed` is sorted oldest
 * first, and `cluster` is the start of a cluster id, or empty.
 *
 * @throws EngineError `INVALID_REQUEST` if there is none, or if they are of unrelated stores, since
 *   the newest may then be of an empty replacement or of another application
 */
export function restorableBackups(
  target: Pick<BackupTarget, "describe">,
  listed: readonly StoredBackup[],
  cluster: string,
): StoredBackup[] {
  const backups = listed.filter(({ clusterId }) => clusterId.startsWith(cluster));
  if (backups.length === 0) {
    const whose = cluster === "" ? "" : ` of cluster ${cluster}`;
    const message = `${target.describe("")} has no backup${whose}; check the location`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  if (backups.every((backup, at) => at === 0 || continues(backups[at - 1]!, backup))) {
    return backups.reverse();
  }
  const choice =
    storeChanges(backups).size === 0
      ? "; choose with --cluster, or"
      : ' with the same cluster id; see "d-engine snapshot list", and';
  const newestByAuthor = new Map(
    backups.map((one) => [`${one.clusterId} ${one.author}`, one.name]),
  );
  const names = [...newestByAuthor.values()].sort().slice(-shownMax);
  throw new EngineError(
    "INVALID_REQUEST",
    `${target.describe("")} has backups of more than one store${choice} ` +
      `append the name of a backup to the location. The newest of each node: ${names.join(", ")}`,
  );
}

/**
 * Returns the backups with a lower revision than the previous one of their cluster id. They are of
 * another store, such as a cluster that was started again on empty directories. `listed` is sorted
 * oldest first.
 */
export function storeChanges(listed: readonly StoredBackup[]): ReadonlySet<StoredBackup> {
  const previous = new Map<string, StoredBackup>();
  const changes = new Set<StoredBackup>();
  for (const backup of listed) {
    if (!continues(previous.get(backup.clusterId) ?? backup, backup)) changes.add(backup);
    previous.set(backup.clusterId, backup);
  }
  return changes;
}

/** Whether `later` can come from the same store as `earlier`, or from a restored copy of it. */
function continues(earlier: StoredBackup, later: StoredBackup): boolean {
  if (later.clusterId === earlier.clusterId) return later.revision >= earlier.revision;
  return restoresOf(later) > restoresOf(earlier);
}

function restoresOf({ revision }: StoredBackup): number {
  return Math.floor(revision / RESTORED_REVISION_GAP);
}
