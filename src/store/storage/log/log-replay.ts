import type { LogId, LogIndex } from "../../../base/ids.ts";
import type { HardState } from "../../../raft/effects.ts";
import type { LogChange } from "../format/batch-builder.ts";
import { type BatchKind, batchBytes, looksLikeBatch, type Nonce } from "../format/batch-header.ts";
import { BATCH_HEADER_BYTES } from "../format/log-format.ts";
import { getSegmentRecord } from "../format/records.ts";
import { dataCorruption } from "../storage-errors.ts";
import { type CheckedBatch, readBatch } from "./batch-reader.ts";
import { type DataRecords, readDataRecords } from "./data-records.ts";
import { logConflict } from "./log-conflict.ts";
import { LogMap } from "./log-map.ts";
import {
  conflictIn,
  hardStateConflict,
  invalidPosition,
  invalidValueIn,
  onlyAppends,
} from "./log-rules.ts";
import type { StoredBatch } from "./run-decoder.ts";
import { type HeldSegment, Segment } from "./segment.ts";
import type { SegmentHead } from "./segment-heads.ts";
import type { SegmentReader } from "./segment-reader.ts";

/** The newest valid batch and its position. */
export interface NewestBatch {
  readonly kind: BatchKind;
  readonly sequence: number;
  readonly offset: number;
  readonly bytes: number;
}

/** How the replay of one segment ended. */
export type SegmentEnd =
  /** The segment is complete; the next one follows. */
  | { readonly kind: "roll" }
  /**
   * There is no valid batch at `offset`. `looksTorn` is true if there are traces of a partly
   * written batch.
   */
  | { readonly kind: "tail"; readonly offset: number; readonly looksTorn: boolean };

/** An additional check of each data batch before it takes effect. Throws `FileDamage`. */
export type BatchCheck = (batch: StoredBatch, changes: readonly LogChange[]) => void;

/**
 * Rebuilds the log from its batches, in order (rule: log-replay). A run of entries replaces all
 * entries from its first index on, even at or below the log's base index, and a reset discards all
 * entries. A batch that breaks a rule in `log-rules.ts` is rejected before any of it takes effect.
 */
export class LogReplay {
  readonly #checkBatch: BatchCheck | undefined;
  #map: LogMap | undefined;
  #hardState: HardState | undefined;
  #commitIndex = 0 as LogIndex;
  #newest: NewestBatch | undefined;
  /** Whether the log's position is known. It is unknown right after resuming past damage. */
  #isPlaced = true;
  #knowsHardState = false;

  constructor(checkBatch?: BatchCheck) {
    this.#checkBatch = checkBatch;
  }

  /** `undefined` until a segment has been replayed. */
  get map(): LogMap | undefined {
    return this.#map;
  }

  get hardState(): HardState | undefined {
    return this.#hardState;
  }

  /**
   * Whether `hardState` is known to be the latest. If not, a damaged region may have held a newer
   * one.
   */
  get knowsHardState(): boolean {
    return this.#knowsHardState;
  }

  /** Whether a record has established the log's position. Until then, the map has no entries. */
  get isPlaced(): boolean {
    return this.#isPlaced;
  }

  /** The highest commit index in any batch. It may exceed the last entry's index. */
  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  get newest(): NewestBatch | undefined {
    return this.#newest;
  }

  /** The sequence number that the next batch must have; `undefined` before the first. */
  get nextSequence(): number | undefined {
    return this.#newest === undefined ? undefined : this.#newest.sequence + 1;
  }

  /** Replays the next segment. */
  async replay(
    file: HeldSegment,
    reader: SegmentReader,
    onOffset: (offset: number) => void,
  ): Promise<SegmentEnd> {
    const nonce = this.#map?.current.nextNonce;
    const first = await this.#read(reader, 0, file.bytes, nonce);
    if (first === undefined) return this.#tail(reader, 0, nonce);
    return this.#replayRest(this.#begin(file, first), reader, onOffset);
  }

  /**
   * Adds a segment without reading its entries (see `Segment.isPlain`), using only its first batch
   * and its successor's. Returns `false`, and does nothing, if its nonce is not the one recorded in
   * the previous segment.
   */
  pass(file: HeldSegment, head: SegmentHead, next: SegmentHead): boolean {
    const expected = this.#map?.current.nextNonce ?? head.header.nonce;
    if (head.header.nonce !== expected) return false;
    this.#checkRecord(file, head);
    const { nextNonce, position, hardState } = head.record;
    this.#map ??= new LogMap(position);
    const segment = new Segment(file, { nonce: head.header.nonce, nextNonce, position });
    segment.end = file.bytes;
    this.#map.addUnread(segment, next.record.position);
    this.#hardState = hardState;
    this.#knowsHardState = true;
    // Identify the next batch by nonce alone, because the previous sequence number was never read.
    this.#newest = undefined;
    return true;
  }

  /**
   * Resumes in the middle of a file, after damage, at the valid batch at `segment.end`. Entries
   * count only from the first record that establishes the log's position.
   */
  resume(
    segment: Segment,
    reader: SegmentReader,
    onOffset: (offset: number) => void,
  ): Promise<SegmentEnd> {
    this.#map = new LogMap(segment.position);
    this.#map.segments.push(segment);
    this.#isPlaced = false;
    return this.#replayRest(segment, reader, onOffset);
  }

  async #replayRest(
    segment: Segment,
    reader: SegmentReader,
    onOffset: (offset: number) => void,
  ): Promise<SegmentEnd> {
    let offset = segment.end;
    while (this.#newest?.kind !== "roll") {
      const batch = await this.#read(reader, offset, segment.bytes, segment.nonce);
      if (batch === undefined) return this.#tail(reader, offset, segment.nonce);
      this.#apply(segment, batch);
      offset = segment.end;
      onOffset(offset);
    }
    return { kind: "roll" };
  }

  #read(
    reader: SegmentReader,
    offset: number,
    limit: number,
    nonce: Nonce | undefined,
  ): Promise<CheckedBatch | undefined> {
    const expected = { nonce, sequence: this.nextSequence };
    return readBatch(reader, offset, limit, expected);
  }

  #tail(reader: SegmentReader, offset: number, nonce: Nonce | undefined): SegmentEnd {
    const looksTorn =
      nonce !== undefined &&
      reader.has(offset, BATCH_HEADER_BYTES) &&
      looksLikeBatch(reader.view(offset, BATCH_HEADER_BYTES), 0, nonce);
    return { kind: "tail", offset, looksTorn };
  }

  #begin(file: HeldSegment, batch: CheckedBatch): Segment {
    const { header, bytes } = batch;
    if (header.kind !== "segment") {
      throw dataCorruption(file.path, 0, `it begins with a batch of kind '${header.kind}'`);
    }
    const record = getSegmentRecord(bytes, BATCH_HEADER_BYTES);
    this.#checkRecord(file, { header, record });
    this.#map ??= new LogMap(record.position);
    const { nextNonce, position } = record;
    const segment = new Segment(file, { nonce: header.nonce, nextNonce, position });
    this.#map.segments.push(segment);
    // This is the latest hard state, even if it was first written to a segment that has since been
    // purged.
    this.#hardState = record.hardState;
    this.#knowsHardState = true;
    this.#advance(segment, batch);
    return segment;
  }

  /**
   * Detects a file that was copied, renamed or truncated and so is not the segment that its name
   * indicates.
   */
  #checkRecord(file: HeldSegment, { header, record }: SegmentHead): void {
    if (record.ordinal !== file.ordinal) {
      throw dataCorruption(file.path, 0, `it holds segment ${record.ordinal}`);
    }
    if (record.segmentBytes !== file.bytes) {
      const sizes = `it has ${file.bytes} bytes, not ${record.segmentBytes}`;
      throw dataCorruption(file.path, file.bytes, sizes);
    }
    const invalid =
      invalidPosition(record.position) ?? invalidValueIn(header, [], record.hardState);
    if (invalid !== undefined) throw dataCorruption(file.path, 0, invalid);
    const conflict = hardStateConflict(this.#hardState, record.hardState);
    if (conflict !== undefined) throw logConflict(file.path, 0, conflict);
    this.#place(record.position);
    const last = this.#map?.last;
    if (last === undefined) return;
    const { index, term } = record.position;
    if (index === last.index && term === last.term) return;
    const positions = `(${index}, ${term}), but the log before it ends at (${last.index}, ${last.term})`;
    throw logConflict(file.path, 0, `it begins at index and term ${positions}`);
  }

  #apply(segment: Segment, batch: CheckedBatch): void {
    const offset = segment.end;
    if (batch.header.kind === "segment") {
      throw dataCorruption(segment.path, offset, "it has a second segment header");
    }
    if (batch.header.kind === "data") {
      const { changes, hardState } = this.#checkedRecords(segment.path, offset, batch);
      const place = { offset, bytes: batch.bytes.length };
      for (const change of changes) this.#change(change, place);
      if (hardState !== undefined) {
        this.#hardState = hardState;
        this.#knowsHardState = true;
      }
    }
    this.#advance(segment, batch);
  }

  #checkedRecords(path: string, offset: number, { header, bytes }: CheckedBatch): DataRecords {
    const records = readDataRecords(bytes, header.payloadBytes);
    if (records === undefined) throw dataCorruption(path, offset, "its records do not add up");
    const { changes, hardState } = records;
    const log = this.#isPlaced ? this.#map : undefined;
    if (hardState !== undefined || !onlyAppends(changes, log)) {
      const invalid = invalidValueIn(header, changes, hardState);
      if (invalid !== undefined) throw dataCorruption(path, offset, invalid);
      const conflict =
        conflictIn(changes, log) ?? (hardState && hardStateConflict(this.#hardState, hardState));
      if (conflict !== undefined) throw logConflict(path, offset, conflict);
    }
    this.#checkBatch?.({ path, offset, bytes }, changes);
    return records;
  }

  #change(change: LogChange, place: { offset: number; bytes: number }): void {
    if (change.kind === "run") {
      const { first, previousTerm } = change.run;
      this.#place({ index: (first - 1) as LogIndex, term: previousTerm });
    } else {
      this.#isPlaced = true;
    }
    this.#map!.apply(change, place);
  }

  /** After skipping damage, sets the log's position so that the next entry follows `position`. */
  #place(position: LogId): void {
    if (this.#isPlaced) return;
    this.#map?.apply({ kind: "reset", base: position }, { offset: 0, bytes: 0 });
    this.#isPlaced = true;
  }

  #advance(segment: Segment, batch: CheckedBatch): void {
    const { kind, sequence, commitIndex } = batch.header;
    const bytes = batchBytes(batch.header);
    this.#newest = { kind, sequence, offset: segment.end, bytes };
    segment.end += bytes;
    if (commitIndex > this.#commitIndex) this.#commitIndex = commitIndex as LogIndex;
    const map = this.#map!;
    const committed = Math.min(commitIndex, map.last.index) as LogIndex;
    if (committed > map.replayedCommit) map.replayedCommit = committed;
  }
}
