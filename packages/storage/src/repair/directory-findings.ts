import type { NodeIdentity, SnapshotLabel } from "@d-engine/core";
import { LogConflict } from "../log/log-conflict.js";
import { refuseGap, snapshotConflict } from "../log/reconcile-snapshot.js";
import { snapshotCorruption } from "../snapshots/snapshot-errors.js";
import { snapshotName } from "../snapshots/snapshot-name.js";
import type { FileDamage } from "../storage-errors.js";
import type { StorageContexts } from "../storage-options.js";
import { newestReadableState, type ReadableState } from "./readable-state.js";
import type { CheckpointSurvey } from "./survey-checkpoint.js";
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
  readonly pages: CheckpointSurvey;
  /** `undefined` if no state can be reconstructed from intact parts. */
  readonly state: ReadableState | undefined;
  /** The state that starts from a checkpoint with damaged pages, if it is newer than `state`. */
  readonly partialState: ReadableState | undefined;
}

/** Checks the parts of a directory against each other, and finds the newest recoverable state. */
export async function findingsOf(
  contexts: StorageContexts,
  root: RootSurvey,
  { snapshots, pages, log }: Pick<DirectoryFindings, "snapshots" | "pages" | "log">,
): Promise<DirectoryFindings> {
  const { checkpoint } = pages;
  const stored = [
    ...(checkpoint?.damages ?? []),
    ...snapshots.damaged.map(({ damage }) => damage),
    ...log.damages,
  ];
  const intact = checkpoint?.damages.length === 0 ? [checkpoint.label] : [];
  const good = [...intact, ...snapshots.good].sort(byIndex);
  const base = log.stretches[0]?.map?.base;
  if (stored.length === 0 && base !== undefined) {
    const newest = good.at(-1)?.lastIncluded;
    await collecting(stored, async () => refuseGap(contexts.log.directory, base, newest));
  }
  // A segment that is not a regular file also counts as missing, so avoid reporting it twice.
  const wrongKinds = [...snapshots.wrongKinds, ...pages.wrongKinds, ...log.wrongKinds];
  const damages = [
    ...root.damages,
    ...wrongKinds,
    ...stored.filter(({ path }) => !wrongKinds.some((other) => other.path === path)),
    ...snapshotConflicts(contexts, snapshots.good, log),
    ...snapshotConflicts(contexts, checkpoint?.root ? [checkpoint.label] : [], log),
  ];
  const hasConflict = damages.some((damage) => damage instanceof LogConflict);
  const damaged = [
    ...snapshots.damaged,
    ...(checkpoint?.damages.length ? [checkpoint.label] : []),
  ].map(({ lastIncluded }) => lastIncluded);
  const found = newestReadableState(log, { good, damaged });
  const partial =
    checkpoint?.root !== undefined && checkpoint.damages.length > 0
      ? newestReadableState(log, { good: [...good, checkpoint.label].sort(byIndex), damaged })
      : undefined;
  // A restored directory has all its data in a snapshot, and an empty log until it is first
  // started.
  const folders = [contexts.snapshots.directory, contexts.pages.directory];
  const mayLackSnapshot =
    found?.last.index === 0 && damages.some(({ path }) => folders.includes(path));
  const isInDoubt = hasConflict || root.isHalfReplaced || mayLackSnapshot;
  const judged = (state: ReadableState | undefined) =>
    state !== undefined && isInDoubt ? { ...state, isComplete: false } : state;
  const isPartialNewer =
    !found?.isComplete && (partial?.last.index ?? 0) > (found?.last.index ?? 0);
  return {
    ...{ identity: root.identity, damages, hasConflict, log, snapshots, pages },
    state: judged(found),
    partialState: isPartialNewer ? judged(partial) : undefined,
  };
}

function byIndex(a: SnapshotLabel, b: SnapshotLabel): number {
  return a.lastIncluded.index - b.lastIncluded.index;
}

/** Snapshots hold committed entries, so they must agree with the log and with each other. */
function snapshotConflicts(
  contexts: StorageContexts,
  good: readonly SnapshotLabel[],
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
