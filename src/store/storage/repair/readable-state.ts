import { LOG_ORIGIN, type LogId, type LogIndex } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { LogMap } from "../log/log-map.ts";
import type { LogReplay } from "../log/log-replay.ts";
import { isInLog } from "../log/reconcile-snapshot.ts";
import type { LogSurvey } from "./survey-log.ts";

/**
 * The entries that one undamaged stretch of the log contributes to a state, starting after the
 * previous part.
 */
export interface LogPart {
  readonly map: LogMap;
  readonly upTo: LogIndex;
}

/** A consistent state that can still be read from a data directory. */
export interface ReadableState {
  /** The snapshot or checkpoint that the state starts from, or `undefined` for an empty log. */
  readonly snapshot: SnapshotLabel | undefined;
  /** The locations of the entries after the snapshot, in order and without gaps. */
  readonly parts: readonly LogPart[];
  /** The state's last entry. */
  readonly last: LogId;
  /** Entries up to this index are known to be committed. Later ones may have been overwritten. */
  readonly committed: LogIndex;
  /** Whether the state includes everything that was ever durable in this directory. */
  readonly isComplete: boolean;
}

/** The snapshots of a directory and its checkpoint, oldest first. */
export interface JudgedSnapshots {
  readonly good: readonly SnapshotLabel[];
  /** The positions of the damaged snapshots. */
  readonly damaged: readonly LogId[];
}

/**
 * Returns the newest state that can be reconstructed, or `undefined` if no readable entries connect
 * to a snapshot or to the start of the log. Two undamaged stretches of the log connect if the later
 * one follows an entry that the earlier one holds. The same index and term imply the same entries
 * up to that point (Raft §5.3, log matching).
 */
export function newestReadableState(
  log: Pick<LogSurvey, "stretches" | "isEndLost">,
  snapshots: JudgedSnapshots,
): ReadableState | undefined {
  // A complete state must include every snapshot, because any of them may have replaced the log.
  const all = [...snapshots.damaged, ...snapshots.good.map(({ lastIncluded }) => lastIncluded)];
  // A later stretch of the log may replace earlier entries, which loses data if they were
  // committed.
  for (const { map, isPlaced } of log.stretches) {
    if (map === undefined || !isPlaced || map.replayedCommit < map.base.index) continue;
    all.push({ index: map.replayedCommit, term: map.terms.termAt(map.replayedCommit) });
  }
  let newest: ReadableState | undefined;
  for (const snapshot of [undefined, ...snapshots.good]) {
    const covered = snapshot?.lastIncluded ?? LOG_ORIGIN;
    for (let end = 0; end < log.stretches.length; end++) {
      const parts = partsAfter(covered, log.stretches, end);
      if (parts === undefined) continue;
      const last = parts.at(-1)?.map.last ?? covered;
      const isEnd = end === log.stretches.length - 1 && !log.isEndLost;
      const isComplete = isEnd && all.every((other) => holds(covered, parts, other));
      const known = Math.max(...log.stretches.slice(0, end + 1).map((part) => part.commitIndex));
      const committed = Math.max(covered.index, Math.min(known, last.index)) as LogIndex;
      newest = better(newest, { snapshot, parts, last, committed, isComplete });
    }
    if (snapshot === undefined) continue;
    const alone = { parts: [], last: covered, committed: covered.index, isComplete: false };
    newest = better(newest, { snapshot, ...alone });
  }
  return newest;
}

/**
 * Returns the same state, starting from the last of `snapshots` that it includes. They are in the
 * order in which startup prefers them, worst first.
 */
export function fromNewestSnapshot(
  state: ReadableState,
  snapshots: readonly SnapshotLabel[],
): ReadableState {
  const covered = state.snapshot?.lastIncluded ?? LOG_ORIGIN;
  const snapshot = snapshots
    .filter(({ lastIncluded }) => lastIncluded.index >= covered.index)
    // Another term at the same index contradicts the state.
    .filter(({ lastIncluded: { index, term } }) => index > covered.index || term === covered.term)
    .filter(({ lastIncluded }) => holds(covered, state.parts, lastIncluded))
    .at(-1);
  if (snapshot === undefined) return state;
  const committed = Math.max(state.committed, snapshot.lastIncluded.index) as LogIndex;
  return { ...state, snapshot, committed };
}

/**
 * Returns the entries from `covered` to the end of the log stretch at index `end`. The result is
 * empty if the snapshot replaces the log, as it would at startup (rule: log-replay).
 */
function partsAfter(
  covered: LogId,
  stretches: readonly LogReplay[],
  end: number,
): readonly LogPart[] | undefined {
  const newest = stretches[end];
  if (newest?.map === undefined || !newest.isPlaced) return undefined;
  if (newest.map.last.index <= covered.index) return [];
  const parts: LogPart[] = [];
  let position = newest.map.last;
  for (let i = end; i >= 0; i--) {
    const { map, isPlaced } = stretches[i]!;
    if (map === undefined || !isPlaced || !isInLog(map, position)) continue;
    parts.unshift({ map, upTo: position.index });
    if (map.base.index <= covered.index) return isInLog(map, covered) ? parts : [];
    position = map.base;
  }
  return undefined;
}

/** Whether a state includes this entry. */
function holds(covered: LogId, parts: readonly LogPart[], entry: LogId): boolean {
  if (entry.index <= covered.index) return true;
  return parts.some(({ map, upTo }) => entry.index <= upTo && isInLog(map, entry));
}

/**
 * Prefers a complete state, then the longer state. Ties go to the one that starts earlier, so that
 * a rewritten log does not depend on the newest snapshot alone.
 */
function better(a: ReadableState | undefined, b: ReadableState): ReadableState {
  if (a === undefined || (b.isComplete && !a.isComplete)) return b;
  return b.isComplete === a.isComplete && b.last.index > a.last.index ? b : a;
}
