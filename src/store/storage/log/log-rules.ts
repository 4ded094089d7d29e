import type { LogId, LogIndex } from "../../../base/ids.ts";
import type { HardState } from "../../../raft/effects.ts";
import type { BatchRun, LogChange } from "../format/batch-builder.ts";
import type { BatchHeader } from "../format/batch-header.ts";
import type { LogMap } from "./log-map.ts";

/**
 * Rules that every log written by a single Raft node obeys. A checksum only proves that a batch is
 * unchanged since it was written, not that it is valid. Each function describes the first
 * violation, or returns `undefined`.
 */

/**
 * Whether a batch only appends entries of the last term, as most do. Such a batch breaks no rule.
 */
export function onlyAppends(changes: readonly LogChange[], log: LogMap | undefined): boolean {
  const change = changes[0];
  if (log === undefined || changes.length !== 1 || change?.kind !== "run") return false;
  const { index, term } = log.last;
  const { run } = change;
  return run.first === index + 1 && run.term === term && run.previousTerm === term;
}

/** Checks the values in a batch, without regard to the rest of the log. */
export function invalidValueIn(
  header: BatchHeader,
  changes: readonly LogChange[],
  hardState: HardState | undefined,
): string | undefined {
  if (header.sequence > counterMax) return `its sequence number ${header.sequence} is out of range`;
  for (const change of changes) {
    const problem = change.kind === "run" ? invalidRun(change.run) : invalidPosition(change.base);
    if (problem !== undefined) return problem;
  }
  if (hardState === undefined) return undefined;
  const { term, minElectionTimeoutMs: timeoutMs } = hardState;
  if (term > counterMax) return `the current term ${term} is out of range`;
  if (Number.isFinite(timeoutMs) && timeoutMs >= 0) return undefined;
  return `the election timeout of ${timeoutMs} ms is out of range`;
}

export function invalidPosition({ index, term }: LogId): string | undefined {
  if (index <= counterMax && term <= counterMax) return undefined;
  return `entry ${index} of term ${term} is out of range`;
}

function invalidRun({ first, term, previousTerm }: BatchRun): string | undefined {
  if (first === 0 || first > counterMax || term > counterMax) {
    return `entry ${first} of term ${term} is out of range`;
  }
  return term < previousTerm ? termGoesDown(first, term, previousTerm) : undefined;
}

/**
 * Checks that the changes of one batch continue `log` and leave its committed entries alone.
 * `log` is `undefined` right after damage, where the preceding entries are unknown.
 */
export function conflictIn(
  changes: readonly LogChange[],
  log: LogMap | undefined,
): string | undefined {
  const committed = log?.replayedCommit ?? 0;
  let last: number | undefined = log?.last.index;
  for (let at = 0; at < changes.length; at++) {
    const change = changes[at]!;
    if (change.kind === "reset") {
      last = change.base.index;
      if (last >= committed) continue;
      return `the log is reset to entry ${last}, but entries up to ${committed} were committed`;
    }
    const { first, count, term, previousTerm } = change.run;
    if (last !== undefined && first > last + 1) return `entry ${first} follows entry ${last}`;
    const found = termBefore(first, changes, at, log) ?? previousTerm;
    if (term < found) return termGoesDown(first, term, found);
    if (found !== previousTerm) {
      return `entry ${first} was written after an entry of term ${previousTerm}, but follows one of term ${found}`;
    }
    if (first <= committed) {
      return `entry ${first} is overwritten, but entries up to ${committed} were committed`;
    }
    last = first + count - 1;
  }
  return undefined;
}

/** Returns the term of entry `first - 1` after the first `count` changes to `log`, if known. */
function termBefore(
  first: LogIndex,
  changes: readonly LogChange[],
  count: number,
  log: LogMap | undefined,
): number | undefined {
  const index = (first - 1) as LogIndex;
  for (let at = count - 1; at >= 0; at--) {
    const change = changes[at]!;
    if (change.kind === "reset") return index === change.base.index ? change.base.term : undefined;
    if (change.run.first <= index) return change.run.term;
  }
  return log === undefined || index < log.base.index ? undefined : log.terms.termAt(index);
}

/**
 * Checks that the term never decreases. A node that returned to an earlier term could vote twice in
 * the later one.
 */
export function hardStateConflict(
  before: HardState | undefined,
  after: HardState | undefined,
): string | undefined {
  const [from, to] = [before?.term ?? 0, after?.term ?? 0];
  return to < from ? `the current term goes down from ${from} to ${to}` : undefined;
}

function termGoesDown(index: LogIndex, term: number, previousTerm: number): string {
  return `entry ${index} of term ${term} follows an entry of term ${previousTerm}`;
}

/** Leaves headroom below 2^53 for terms, indexes and sequence numbers. */
const counterMax = Number.MAX_SAFE_INTEGER - 2 ** 32;
