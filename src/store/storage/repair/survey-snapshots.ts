import type { LogId } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { findWrongKinds, wrongKind } from "../directory/file-kinds.ts";
import { FileSnapshotStore } from "../snapshots/file-snapshot-store.ts";
import { labelOf } from "../snapshots/find-snapshots.ts";
import { SnapshotCatalog } from "../snapshots/snapshot-catalog.ts";
import type { SnapshotContext } from "../snapshots/snapshot-context.ts";
import { snapshotCorruption } from "../snapshots/snapshot-errors.ts";
import { checksumName, parseSnapshotName, snapshotName } from "../snapshots/snapshot-name.ts";
import { FileDamage, naming } from "../storage-errors.ts";

/** The result of verifying all complete snapshots in a directory. */
export interface SnapshotSurvey {
  /** Oldest first. */
  readonly good: readonly SnapshotLabel[];
  readonly damaged: readonly DamagedSnapshot[];
  /**
   * Other paths that are the wrong kind of file: the snapshot directory itself, or leftovers in it.
   */
  readonly wrongKinds: readonly FileDamage[];
}

export interface DamagedSnapshot {
  readonly lastIncluded: LogId;
  readonly damage: FileDamage;
  /** Names of the snapshot's files that exist. */
  readonly names: readonly string[];
}

/** Compares every snapshot with its checksum, and changes nothing. */
export async function surveySnapshots(given: SnapshotContext): Promise<SnapshotSurvey> {
  const context = { ...given, snapshotsKept: Number.POSITIVE_INFINITY };
  const { directory, fileSystem } = context;
  const status = await naming("reading", directory, () => fileSystem.stat(directory));
  if (status?.kind !== "directory") {
    const damage = wrongKind(directory, status, "directory");
    return { good: [], damaged: [], wrongKinds: damage === undefined ? [] : [damage] };
  }
  const listed = await naming("reading", directory, () => fileSystem.readdir(directory));
  const names = new Set(listed.filter((name) => parseSnapshotName(name).kind !== "foreign").sort());
  const found = await findWrongKinds(fileSystem, directory, [...names], "file");
  const wrongKinds = new Map(found.map((damage) => [damage.path, damage]));
  const good: SnapshotLabel[] = [];
  const damaged: DamagedSnapshot[] = [];
  for (const name of names) {
    const parsed = parseSnapshotName(name);
    if (parsed.kind !== "snapshot") continue;
    const { lastIncluded } = parsed;
    const files = filesOf(lastIncluded).filter((file) => names.has(file));
    try {
      const [damage] = files.flatMap((file) => wrongKinds.get(`${directory}/${file}`) ?? []);
      if (damage !== undefined) throw damage;
      const label = await labelOf(context, lastIncluded, names);
      const store = snapshotsToRead(context, [label]);
      await store.verify(lastIncluded);
      good.push(label);
    } catch (damage) {
      if (!(damage instanceof FileDamage)) throw damage;
      damaged.push({ lastIncluded, damage, names: files });
      for (const file of files) wrongKinds.delete(`${directory}/${file}`);
    }
  }
  // Startup picks the newest snapshot by index, whereas file names sort by term.
  const { retained } = snapshotsToRead(context, good);
  return { good: retained, damaged, wrongKinds: [...wrongKinds.values()] };
}

/** Returns the survey with one of its good snapshots marked as damaged. */
export function withDamagedSnapshot(
  { directory }: SnapshotContext,
  survey: SnapshotSurvey,
  label: SnapshotLabel,
  what: string,
): SnapshotSurvey {
  const { lastIncluded } = label;
  const damage = snapshotCorruption(`${directory}/${snapshotName(lastIncluded)}`, what);
  return {
    ...survey,
    good: survey.good.filter((other) => other !== label),
    damaged: [...survey.damaged, { lastIncluded, damage, names: filesOf(lastIncluded) }],
  };
}

function filesOf(lastIncluded: LogId): readonly string[] {
  return [snapshotName(lastIncluded), checksumName(lastIncluded)];
}

/** Returns a store of these snapshots that never deletes any. Use it only for reading. */
export function snapshotsToRead(
  context: SnapshotContext,
  labels: readonly SnapshotLabel[],
): FileSnapshotStore {
  const keeping = { ...context, snapshotsKept: Number.POSITIVE_INFINITY };
  return new FileSnapshotStore(keeping, new SnapshotCatalog(keeping, labels), undefined);
}
