import { LOG_ORIGIN, type LogId, type LogIndex, type SnapshotLabel } from "@d-engine/core";
import { isInLog } from "../log/lay-snapshot.js";
import type { LogMap } from "../log/log-map.js";
import type { LogReplay } from "../log/log-replay.js";
import type { LogSurvey } from "./survey-log.js";

/** Entries of one stretch of the log that belong to a state: those above the part before. */
export interface LogPart {
  readonly map: LogMap;
  readonly upTo: LogIndex;
}

/** A state that a data directory still holds as a whole. */
export interface ReadableState {
  /** What it begins with; `undefined`: with nothing. */
  readonly snapshot: SnapshotLabel | undefined;
  /** Where the entries behind the snapshot stand, in order and without a gap. */
  readonly parts: readonly LogPart[];
  /** The last entry of it. */
  readonly last: LogId;
  /** Up to here its entries were known to be committed; what follows may have been overwritten. */
  readonly committed: LogIndex;
  /** Whether it is everything that was ever durable here. */
  readonly isComplete: boolean;
}

/** The snapshots of a directory, oldest first. */
export interface JudgedSnapshots {
  readonly good: readonly SnapshotLabel[];
  /** What the damaged ones should hold. */
  readonly damaged: readonly LogId[];
}

/**
 * The newest state that can be put together. Two stretches of the log belong together where the
 * later one follows an entry that the earlier one holds: same index and term, so the same entries
 * up to there (Raft §5.3, log matching). `undefined` when nothing reaches back to a snapshot or to
 * the first entry.
 */
export function newestReadableState(
  log: Pick<LogSurvey, "stretches" | "isEndLost">,
  snapshots: JudgedSnapshots,
): ReadableState | undefined {
  // One that took the place of the log, without which it never was the state.
  const all = [...snapshots.damaged, ...snapshots.good.map(({ lastIncluded }) => lastIncluded)];
  // A later stretch may replace entries of an earlier one, which is a loss if they were committed.
  for (const { map, isPlaced } of log.stretches) {
    if (map === undefined || !isPlaced || map.replayedCommit < map.base.index) continue;
    all.push({ index: map.replayedCommit, term: map.terms.termAt(map.replayedCommit) });
  }
  let newest: ReadableState | undefined;
  for (const snapshot of [undefined, ...snapshots.good]) {
    const covered = snapshot?.lastIncluded ?? LOG_ORIGIN;
    for (let end = 0; end < log.stretches.length; end++) {
      const parts = partsBehind(covered, log.stretches, end);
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

/** The same state, beginning with the newest of `snapshots` that is part of it, as a start would. */
export function fromNewestSnapshot(
  state: ReadableState,
  snapshots: readonly SnapshotLabel[],
): ReadableState {
  const covered = state.snapshot?.lastIncluded ?? LOG_ORIGIN;
  const snapshot = snapshots
    .filter(({ lastIncluded }) => lastIncluded.index > covered.index)
    .filter(({ lastIncluded }) => holds(covered, state.parts, lastIncluded))
    .at(-1);
  if (snapshot === undefined) return state;
  const committed = Math.max(state.committed, snapshot.lastIncluded.index) as LogIndex;
  return { ...state, snapshot, committed };
}

/**
 * The entries from `covered` to the end of stretch number `end`. None where the snapshot there took
 * the place of the log, as it does at a start (rule R9).
 */
function partsBehind(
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

/** Whether a state has the effect of this entry. */
function holds(covered: LogId, parts: readonly LogPart[], entry: LogId): boolean {
  if (entry.index <= covered.index) return true;
  return parts.some(({ map, upTo }) => entry.index <= upTo && isInLog(map, entry));
}

/**
 * What is complete is the truth; of what is not, the longer one. Else the one that begins earlier:
 * a log that is written anew from there does not rest on the newest snapshot alone.
 */
function better(a: ReadableState | undefined, b: ReadableState): ReadableState {
  if (a === undefined || (b.isComplete && !a.isComplete)) return b;
  return b.isComplete === a.isComplete && b.last.index > a.last.index ? b : a;
}
