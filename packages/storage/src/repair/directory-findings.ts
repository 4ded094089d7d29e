import type { NodeIdentity } from "@d-engine/core";
import { LogConflict } from "../log/log-conflict.js";
import { refuseGap, snapshotConflict } from "../log/reconcile-snapshot.js";
import { snapshotCorruption } from "../snapshots/snapshot-errors.js";
import { snapshotName } from "../snapshots/snapshot-name.js";
import type { FileDamage } from "../storage-errors.js";
import type { StorageContexts } from "../storage-options.js";
import { newestReadableState, type ReadableState } from "./readable-state.js";
import type { LogSurvey } from "./survey-log.js";
import { collecting, type RootSurvey } from "./survey-root.js";
import type { SnapshotSurvey } from "./survey-snapshots.js";

/** The intact and damaged contents of a data directory. */
export interface DirectoryFindings {
  /** `undefined` if the identity file is damaged or missing. */
  readonly identity: NodeIdentity | undefined;
  /** All damage found. The caller must check whether entries and snapshots can be applied. */
  readonly damages: readonly FileDamage[];
  /**
   * Whether intact data contradicts other intact data, as when two processes wrote to the
   * directory.
   */
  readonly hasConflict: boolean;
  readonly log: LogSurvey;
  readonly snapshots: SnapshotSurvey;
  /** `undefined` if no state can be reconstructed. */
  readonly state: ReadableState | undefined;
}

/** Checks the parts of a directory against each other, and finds the newest recoverable state. */
export async function findingsOf(
  contexts: StorageContexts,
  root: RootSurvey,
  snapshots: SnapshotSurvey,
  log: LogSurvey,
): Promise<DirectoryFindings> {
  const stored = [...snapshots.damaged.map(({ damage }) => damage), ...log.damages];
  const base = log.stretches[0]?.map?.base;
  if (stored.length === 0 && base !== undefined) {
    const newest = snapshots.good.at(-1)?.lastIncluded;
    await collecting(stored, async () => refuseGap(contexts.log.directory, base, newest));
  }
  // A segment that is not a regular file also counts as missing, so avoid reporting it twice.
  const wrongKinds = [...snapshots.wrongKinds, ...log.wrongKinds];
  const damages = [
    ...root.damages,
    ...wrongKinds,
    ...stored.filter(({ path }) => !wrongKinds.some((other) => other.path === path)),
    ...snapshotConflicts(contexts, snapshots, log),
  ];
  const hasConflict = damages.some((damage) => damage instanceof LogConflict);
  const found = newestReadableState(log, {
    good: snapshots.good,
    damaged: snapshots.damaged.map(({ lastIncluded }) => lastIncluded),
  });
  // A restored directory has all its data in a snapshot, and an empty log until it is first
  // started.
  const mayLackSnapshot =
    found?.last.index === 0 && damages.some(({ path }) => path === contexts.snapshots.directory);
  const isInDoubt = hasConflict || root.isHalfReplaced || mayLackSnapshot;
  const state = found !== undefined && isInDoubt ? { ...found, isComplete: false } : found;
  return { identity: root.identity, damages, hasConflict, log, snapshots, state };
}

/** Snapshots hold committed entries, so they must agree with the log and with each other. */
function snapshotConflicts(
  contexts: StorageContexts,
  { good }: SnapshotSurvey,
  { stretches }: LogSurvey,
): readonly LogConflict[] {
  const maps = stretches.flatMap(({ map, isPlaced }) => (isPlaced && map) || []);
  return good.flatMap(({ lastIncluded }, at) => {
    const [conflict] = maps.flatMap(
      (map) => snapshotConflict(contexts.log.directory, map, lastIncluded) ?? [],
    );
    if (conflict !== undefined) return conflict;
    const older = good[at - 1]?.lastIncluded;
    if (
      older === undefined ||
      (older.index < lastIncluded.index && older.term <= lastIncluded.term)
    )
      return [];
    const path = `${contexts.snapshots.directory}/${snapshotName(lastIncluded)}`;
    const damage = snapshotCorruption(path, `it contradicts ${snapshotName(older)}`);
    return new LogConflict(damage, damage.message);
  });
}
