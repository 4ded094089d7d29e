import type { LogId, LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { EntryLocation } from "../../../raft/ports/log-store.ts";
import type { BatchRun, LogChange } from "../format/batch-builder.ts";
import type { RunPlace, RunTable } from "./run-table.ts";
import type { Segment } from "./segment.ts";
import { TermRuns } from "./term-runs.ts";

/** The part of a run that a read needs: entries `[from, to)` of the run at `place`. */
export interface RunSlice {
  readonly segment: Segment;
  readonly place: RunPlace;
  readonly from: LogIndex;
  readonly to: LogIndex;
}

/**
 * Maps durable entries to their location on disk. It holds the retained segments in order, each
 * with its live runs of entries. Invariant: the runs are contiguous from `base` to `last`.
 */
export class LogMap {
  readonly segments: Segment[] = [];
  /** Terms of the durable log, excluding pending writes. */
  readonly terms: TermRuns;
  /** The highest index that was both present in the log and declared committed during replay. */
  replayedCommit = 0 as LogIndex;
  #base: LogId;
  #last: LogId;

  constructor(base: LogId) {
    this.terms = new TermRuns(base);
    this.#base = base;
    this.#last = base;
  }

  get base(): LogId {
    return this.#base;
  }

  get last(): LogId {
    return this.#last;
  }

  /** The segment that is being filled. */
  get current(): Segment {
    const segment = this.segments.at(-1);
    invariant(segment !== undefined, "the log has no segments");
    return segment;
  }

  /** Total size of the batches in all segments. */
  get usedBytes(): number {
    return this.segments.reduce((sum, segment) => sum + segment.end, 0);
  }

  /** Returns the size of the batches from the one that holds the entry after `index` onward. */
  bytesAfter(index: LogIndex): number {
    if (index >= this.#last.index) return 0;
    const cursor = this.#locate((index + 1) as LogIndex);
    if (cursor === undefined) return this.usedBytes;
    const segments = this.segments.slice(cursor.segment);
    const { batchOffset } = segments[0]!.runs.at(cursor.run);
    return segments.reduce((sum, segment) => sum + segment.end, -batchOffset);
  }

  /** Applies one change from a batch in the current segment. */
  apply(change: LogChange, batch: BatchPlace): void {
    if (change.kind === "run") this.#addRun(change.run, batch);
    else this.#reset(change.base);
  }

  /**
   * Adds a run of entries to the current segment. The run replaces all entries from its first index
   * on, even at or below the log's base index, so that entries overwritten after a purged segment
   * cannot reappear.
   */
  #addRun(run: BatchRun, batch: BatchPlace): void {
    invariant(
      run.first <= this.#last.index + 1,
      `run at index ${run.first} leaves a gap after ${this.#last.index}`,
    );
    const { current } = this;
    const isNext = run.first === this.#last.index + 1;
    if (!isNext || (current.runs.length > 0 && run.term !== this.#last.term)) {
      current.isPlain = false;
    }
    this.#truncateFrom(run.first);
    if (run.first <= this.#base.index) {
      this.#base = { index: (run.first - 1) as LogIndex, term: run.previousTerm };
      this.terms.restart(this.#base);
    }
    this.terms.replaceFrom(run.first, run.term);
    current.runs.push({
      first: run.first,
      batchOffset: batch.offset,
      batchBytes: batch.bytes,
      runOffset: run.offset,
    });
    this.#last = { index: (run.first + run.count - 1) as LogIndex, term: run.term };
  }

  /**
   * Adds a segment that ends at `last` without reading it (see `Segment.isPlain`). Only its first
   * and last positions are known.
   */
  addUnread(segment: Segment, last: LogId): void {
    segment.unreadTo = last;
    this.segments.push(segment);
    const first = (this.#last.index + 1) as LogIndex;
    if (last.index < first) return;
    segment.runs.push({ first, batchOffset: 0, batchBytes: 0, runOffset: 0 });
    this.terms.replaceFrom(first, last.term);
    this.#last = last;
  }

  /** Returns the unread segment, if any, that must be read before `slices` can start at `index`. */
  unreadAt(index: LogIndex): Segment | undefined {
    const cursor = this.#locate(index);
    const segment = cursor && this.segments[cursor.segment];
    return segment?.unreadTo === undefined ? undefined : segment;
  }

  /** Where the batch with entry `index` is stored; `undefined` if it is not retained or not read yet. */
  locationOf(index: LogIndex): EntryLocation | undefined {
    const [slice] = index > this.#last.index ? [] : this.slices(index, (index + 1) as LogIndex, 0);
    return slice && { path: slice.segment.path, offset: slice.place.batchOffset };
  }

  /** Stores the runs of a previously unread segment, except those that have since been replaced. */
  fill(segment: Segment, runs: RunTable): void {
    const at = this.segments.indexOf(segment);
    const end = at < 0 || segment.runs.length === 0 ? 0 : this.#firstAfter(at);
    segment.runs.truncateFrom(0 as LogIndex);
    for (let i = 0; i < runs.length && runs.firstAt(i) < end; i++) segment.runs.push(runs.at(i));
    segment.unreadTo = undefined;
  }

  /**
   * Returns the slices that hold `[from, to)`, which must be retained. Stops once the batches after
   * the first slice total at least `bytesMax` bytes.
   */
  slices(from: LogIndex, to: LogIndex, bytesMax: number): readonly RunSlice[] {
    const slices: RunSlice[] = [];
    let bytes = 0;
    let cursor = this.#locate(from);
    for (let index = from; index < to && cursor !== undefined;) {
      const next = this.#nextRun(cursor);
      const end = next === undefined ? this.#last.index + 1 : this.#firstOf(next);
      const segment = this.segments[cursor.segment]!;
      if (segment.unreadTo !== undefined) break;
      const place = segment.runs.at(cursor.run);
      const slice = { segment, place, from: index, to: Math.min(end, to) as LogIndex };
      slices.push(slice);
      if (slices.length > 1) bytes += place.batchBytes;
      if (bytes >= bytesMax) break;
      index = slice.to;
      cursor = next;
    }
    return slices;
  }

  /**
   * Returns the position that the log would start after if purged up to `upTo`, or `undefined` if
   * nothing can be removed. A segment is removed only if at least `tailBytes` of later segments
   * remain. This condition does not apply to segments that were emptied by a reset, are unreadable,
   * or precede an unreadable one.
   */
  purgePoint(upTo: LogIndex, tailBytes: number): LogId | undefined {
    let behind = this.usedBytes;
    let readableFrom = this.segments.length;
    while (readableFrom > 0 && !this.segments[readableFrom - 1]!.isDamaged) readableFrom--;
    let count = 0;
    while (this.#isCovered(count, upTo)) {
      behind -= this.segments[count]!.end;
      const isVoid = this.#firstAfter(count) <= this.#base.index + 1;
      if (!isVoid && behind < tailBytes && count >= readableFrom) break;
      count++;
    }
    return count === 0 ? undefined : this.#baseAfter(count);
  }

  /**
   * Removes the oldest segments that hold nothing above `upTo`, except the current segment, and
   * advances `base` past them. The first batch of each remaining segment preserves the nonce, hard
   * state and position (rule: log-replay).
   */
  purge(upTo: LogIndex): readonly Segment[] {
    let count = 0;
    while (this.#isCovered(count, upTo)) count++;
    if (count === 0) return [];
    this.#base = this.#baseAfter(count);
    this.terms.dropUpTo(this.#base);
    return this.segments.splice(0, count);
  }

  /** Whether segment `i` holds nothing above `upTo` and is not the current segment. */
  #isCovered(i: number, upTo: LogIndex): boolean {
    return i + 1 < this.segments.length && this.#firstAfter(i) <= upTo + 1;
  }

  /** Returns the value of `base` after removing the oldest `count` segments. */
  #baseAfter(count: number): LogId {
    const index = (this.#firstAfter(count - 1) - 1) as LogIndex;
    return { index, term: this.terms.termAt(index) };
  }

  #reset(base: LogId): void {
    for (const segment of this.segments) segment.runs.truncateFrom(0 as LogIndex);
    this.current.isPlain = false;
    this.terms.restart(base);
    this.#base = base;
    this.#last = base;
  }

  /** Returns the first index stored after segment `i`, or else one past the end of the log. */
  #firstAfter(i: number): number {
    for (let next = i + 1; next < this.segments.length; next++) {
      const runs = this.segments[next]!.runs;
      if (runs.length > 0) return runs.firstAt(0);
    }
    return this.#last.index + 1;
  }

  #truncateFrom(index: LogIndex): void {
    for (let i = this.segments.length - 1; i >= 0; i--) {
      const runs = this.segments[i]!.runs;
      runs.truncateFrom(index);
      if (runs.length > 0) return;
    }
  }

  #locate(index: LogIndex): Cursor | undefined {
    for (let segment = this.segments.length - 1; segment >= 0; segment--) {
      const run = this.segments[segment]!.runs.find(index);
      if (run >= 0) return { segment, run };
    }
    return undefined;
  }

  #nextRun(cursor: Cursor): Cursor | undefined {
    if (cursor.run + 1 < this.segments[cursor.segment]!.runs.length) {
      return { segment: cursor.segment, run: cursor.run + 1 };
    }
    for (let segment = cursor.segment + 1; segment < this.segments.length; segment++) {
      if (this.segments[segment]!.runs.length > 0) return { segment, run: 0 };
    }
    return undefined;
  }

  #firstOf(cursor: Cursor): LogIndex {
    return this.segments[cursor.segment]!.runs.firstAt(cursor.run);
  }
}

/** The position of a batch in the current segment. */
interface BatchPlace {
  readonly offset: number;
  readonly bytes: number;
}

/** Identifies a run by its segment index and run index. */
interface Cursor {
  readonly segment: number;
  readonly run: number;
}
