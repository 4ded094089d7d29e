import type { SnapshotLabel } from "../../../raft/message.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { pathDamage } from "../directory/file-kinds.ts";
import { LogConflict } from "../log/log-conflict.ts";
import { refuseGap, snapshotConflict } from "../log/reconcile-snapshot.ts";
import { snapshotCorruption } from "../snapshots/snapshot-errors.ts";
import { snapshotName } from "../snapshots/snapshot-name.ts";
import type { FileDamage } from "../storage-errors.ts";
import type { StorageContexts } from "../storage-options.ts";
import { newestReadableState, type ReadableState } from "./readable-state.ts";
import type { CheckpointSurvey, SurveyedCheckpoint } from "./survey-checkpoint.ts";
import type { LogSurvey } from "./survey-log.ts";
import { collecting, type RootSurvey } from "./survey-root.ts";
import type { SnapshotSurvey } from "./survey-snapshots.ts";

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
  /** The checkpoints that a state may start from, oldest first. @internal */
  readonly checkpoints: readonly SurveyedCheckpoint[];
  /** The purged segments, once they are needed. @internal */
  readonly spares?: LogSurvey | undefined;
  /** `undefined` if no state can be reconstructed from intact parts. */
  readonly state: ReadableState | undefined;
  /** The state that starts from a checkpoint with damaged pages, if it is newer than `state`. */
  readonly partialState: ReadableState | undefined;
}

export type Surveys = Pick<DirectoryFindings, "snapshots" | "pages" | "log" | "spares">;

/** Checks the parts of a directory against each other, and finds the newest recoverable state. */
export async function findingsOf(
  contexts: StorageContexts,
  root: RootSurvey,
  surveys: Surveys,
): Promise<DirectoryFindings> {
  const { snapshots, pages, log, spares } = surveys;
  const damages = await damagesOf(contexts, root, surveys);
  // An undamaged directory is examined exactly as a start would load it.
  const checkpoints = [
    ...(damages.length > 0 ? pages.others : []),
    ...(pages.checkpoint ? [pages.checkpoint] : []),
  ].sort((a, b) => byIndex(a.label, b.label));
  const newest = checkpoints.filter((one) => one.root !== undefined).at(-1);
  if (newest !== undefined && newest !== pages.checkpoint) {
    const more = [...newest.damages, ...snapshotConflicts(contexts, [newest.label], log)];
    damages.push(...more.filter(({ message }) => !damages.some((one) => one.message === message)));
  }
  const hasConflict = damages.some((damage) => damage instanceof LogConflict);
  const labels = (isWhole: boolean) =>
    checkpoints.filter((one) => one.isWhole === isWhole).map(({ label }) => label);
  const good = [...labels(true).slice(-1), ...snapshots.good];
  const damaged = [...snapshots.damaged, ...labels(false)].map(({ lastIncluded }) => lastIncluded);
  const entries = { ...log, stretches: [...(spares?.stretches ?? []), ...log.stretches] };
  const stateWith = (...more: SnapshotLabel[]) =>
    newestReadableState(entries, { good: [...good, ...more].sort(byIndex), damaged });
  const found = stateWith();
  const partial = newest?.isWhole === false ? stateWith(newest.label) : undefined;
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
    ...{
      identity: root.identity,
      damages,
      hasConflict,
      log,
      snapshots,
      pages,
      checkpoints,
      spares,
    },
    state: judged(found),
    partialState: isPartialNewer ? judged(partial) : undefined,
  };
}

/** Finds the damage in the files that a start uses. */
async function damagesOf(
  contexts: StorageContexts,
  root: RootSurvey,
  { snapshots, pages, log }: Surveys,
): Promise<FileDamage[]> {
  const { checkpoint, others } = pages;
  const stored = [
    ...(checkpoint?.damages ?? []),
    ...snapshots.damaged.map(({ damage }) => damage),
    ...log.damages,
  ];
  const map = log.stretches[0]?.map;
  const labels = [...(checkpoint ? [checkpoint.label] : []), ...snapshots.good];
  const covered = labels.sort(byIndex).at(-1)?.lastIncluded;
  if (stored.length === 0 && map !== undefined) {
    await collecting(stored, async () => refuseGap(contexts.log.directory, map.base, covered));
  }
  // A crash can leave a copy without its root too, but then the log has its entries.
  const copied = others.at(-1)?.label.lastIncluded.index ?? 0;
  if (copied > Math.max(covered?.index ?? 0, (stored.length === 0 && map?.last.index) || 0)) {
    const what = `the root of the checkpoint up to entry ${copied} is missing`;
    stored.push(pathDamage(contexts.pages.directory, what));
  }
  // A segment that is not a regular file also counts as missing, so avoid reporting it twice.
  const wrongKinds = [...snapshots.wrongKinds, ...pages.wrongKinds, ...log.wrongKinds];
  return [
    ...root.damages,
    ...wrongKinds,
    ...stored.filter(({ path }) => !wrongKinds.some((other) => other.path === path)),
    ...snapshotConflicts(contexts, snapshots.good, log),
    ...snapshotConflicts(contexts, checkpoint?.root ? [checkpoint.label] : [], log),
  ];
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
