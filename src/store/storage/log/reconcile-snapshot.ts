import type { LogId, LogIndex, Term } from "../../../base/ids.ts";
import type { HardState } from "../../../raft/effects.ts";
import { BatchBuilder } from "../format/batch-builder.ts";
import { SECTOR_BYTES } from "../format/log-format.ts";
import { dataCorruption } from "../storage-errors.ts";
import type { BatchAppender } from "./batch-appender.ts";
import { type LogConflict, logConflict } from "./log-conflict.ts";
import type { LogMap } from "./log-map.ts";
import type { SegmentPool } from "./segment-pool.ts";

/** The newest complete snapshot in a data directory, as log recovery sees it. */
export interface CoveringSnapshot {
  readonly lastIncluded: LogId;
  /** Rejects with `DATA_CORRUPTION` if the file is damaged. */
  verify(): Promise<void>;
}

interface RecoveredParts {
  readonly directory: string;
  readonly map: LogMap;
  readonly hardState: HardState | undefined;
  readonly appender: BatchAppender;
  readonly pool: SegmentPool;
}

/**
 * Reconciles a replayed log with the newest snapshot and returns the resulting hard state
 * (rule: log-replay). A log that contains the snapshot's last entry is left unchanged. Any other
 * log is durably reset to that position before anything is appended, because its entries are
 * superseded by the snapshot and must not reappear.
 *
 * Throws `DATA_CORRUPTION` if entries are missing between the snapshot and the log, or if the reset
 * would discard committed entries. The log is never reset for an unreadable snapshot.
 */
export async function reconcileSnapshot(
  parts: RecoveredParts,
  snapshot: CoveringSnapshot | undefined,
): Promise<HardState | undefined> {
  const { directory, map, appender, pool } = parts;
  refuseGap(directory, map.base, snapshot?.lastIncluded);
  if (snapshot === undefined || isInLog(map, snapshot.lastIncluded)) return parts.hardState;
  await snapshot.verify();
  const { lastIncluded } = snapshot;
  const conflict = snapshotConflict(directory, map, lastIncluded);
  if (conflict !== undefined) throw conflict;
  const hardState = withTerm(parts.hardState, lastIncluded.term);
  const builder = new BatchBuilder(SECTOR_BYTES, SECTOR_BYTES);
  if (hardState !== undefined) builder.addHardState(hardState);
  builder.addReset(lastIncluded);
  if (!map.current.hasRoomFor(builder.byteLength)) await pool.provide(map.current.ordinal + 1);
  await appender.append(builder, lastIncluded.index, pool);
  return hardState;
}

/** The view of a log that `reconcileSnapshot` and its in-memory counterpart need. */
export interface Positions {
  readonly base: LogId;
  readonly last: LogId;
  readonly terms: { termAt(index: LogIndex): Term };
}

/** Whether `position` matches an entry in the log, or the position just before its first entry. */
export function isInLog(log: Positions, position: LogId): boolean {
  const { index, term } = position;
  return index >= log.base.index && index <= log.last.index && log.terms.termAt(index) === term;
}

/**
 * A snapshot may replace entries that were never committed, but must agree with all committed
 * entries.
 */
export function snapshotConflict(
  directory: string,
  map: LogMap,
  snapshot: LogId,
): LogConflict | undefined {
  const index = Math.min(map.replayedCommit, snapshot.index) as LogIndex;
  if (index < map.base.index) return undefined;
  const term = map.terms.termAt(index);
  if (index === snapshot.index ? term === snapshot.term : term <= snapshot.term) return undefined;
  const { path, offset } = map.locationOf(index) ?? { path: directory, offset: 0 };
  const other = `a snapshot ends with entry ${snapshot.index} of term ${snapshot.term}`;
  return logConflict(path, offset, `entry ${index} was committed with term ${term}, but ${other}`);
}

/**
 * Throws `DATA_CORRUPTION` if there is a gap between the newest snapshot and the start of the log.
 */
export function refuseGap(directory: string, base: LogId, covered: LogId | undefined): void {
  const to = covered?.index ?? 0;
  if (base.index <= to) return;
  const held = covered === undefined ? "there is no snapshot" : `the newest snapshot ends at ${to}`;
  throw dataCorruption(
    directory,
    0,
    `it begins with entry ${base.index + 1}, but ${held}: a snapshot file is missing, or the root of a checkpoint`,
  );
}

/**
 * Raises the hard state's term to `term`. A leader's snapshot can reach the disk before the hard
 * state for its term does. If no vote is on record for that term, the node cannot have voted in it.
 */
export function withTerm(hardState: HardState | undefined, term: Term): HardState | undefined {
  if ((hardState?.term ?? 0) >= term) return hardState;
  const minElectionTimeoutMs = hardState?.minElectionTimeoutMs ?? 0;
  return { term, votedFor: undefined, minElectionTimeoutMs };
}
