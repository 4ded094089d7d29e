import type { LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { HardState } from "../../../raft/effects.ts";
import type { BatchBuilder } from "../format/batch-builder.ts";
import { type BatchKind, type Nonce, sealBatch } from "../format/batch-header.ts";
import { BATCH_HEADER_BYTES, SECTOR_BYTES } from "../format/log-format.ts";
import { putSegmentRecord, SEGMENT_RECORD_BYTES, segmentRecord } from "../format/records.ts";
import { naming, overwriteDiskFullAdvice } from "../storage-errors.ts";
import { drawNonce, type LogContext } from "./log-context.ts";
import type { LogMap } from "./log-map.ts";
import { type HeldSegment, Segment } from "./segment.ts";
import type { SegmentPool } from "./segment-pool.ts";

/** The state from which appending continues, after recovery or for a new log. */
export interface WritePosition {
  readonly nextSequence: number;
  readonly hardState: HardState | undefined;
  /** The latest commit index on disk. */
  readonly commitIndex: LogIndex;
  /** Kind of the newest batch on disk. */
  readonly newest: BatchKind;
}

/**
 * Appends batches to segments. The caller must await each call before making the next. When a
 * promise resolves, its batch is durable and recorded in the `LogMap`. Nothing may be written after
 * a rejection.
 */
export class BatchAppender {
  /** Whether the node has no peers, whose heartbeats a blocking write could delay. */
  isAlone = false;
  readonly #context: LogContext;
  readonly #map: LogMap;
  /** Buffer for batches without records. One is enough, because at most one write is in flight. */
  readonly #control = new Uint8Array(SECTOR_BYTES);
  #sequence: number;
  #hardState: HardState | undefined;
  #newest: BatchKind;
  #commitIndex: LogIndex;

  constructor(context: LogContext, map: LogMap, position: WritePosition) {
    this.#context = context;
    this.#map = map;
    this.#sequence = position.nextSequence;
    this.#hardState = position.hardState;
    this.#newest = position.newest;
    this.#commitIndex = position.commitIndex;
  }

  get newest(): BatchKind {
    return this.#newest;
  }

  /** The latest commit index on disk. */
  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  /** Writes `builder` as one batch, rolling to the next segment from `pool` if needed. */
  async append(builder: BatchBuilder, commitIndex: LogIndex, pool: SegmentPool): Promise<void> {
    const bytes = builder.byteLength;
    let segment = this.#map.current;
    if (this.#newest === "roll" || !segment.hasRoomFor(bytes)) {
      await this.roll(pool, bytes);
      segment = this.#map.current;
      invariant(segment.hasRoomFor(bytes), `a batch of ${bytes} bytes exceeds ${segment.path}`);
    }
    const { nonce } = segment;
    const sequence = this.#sequence;
    builder.finish({ kind: "data", nonce, sequence, commitIndex });
    await this.#write(segment, builder.bytes, bytes, this.isAlone && isSmall(builder));
    const offset = segment.end;
    this.#advance(segment, bytes, "data");
    this.#commitIndex = commitIndex;
    if (builder.hardState !== undefined) this.#hardState = builder.hardState;
    for (const change of builder.changes) this.#map.apply(change, { offset, bytes });
  }

  /** Whether a `seal` batch is needed and fits in the segment. */
  get canSeal(): boolean {
    return this.#newest !== "seal" && this.fitsSeal;
  }

  /** Whether the current segment can take a `seal` batch, even right after another one. */
  get fitsSeal(): boolean {
    return this.#newest !== "roll" && this.#map.current.hasRoomFor(SECTOR_BYTES);
  }

  /**
   * Writes an empty batch, so that the newest batch is followed by a valid one. `commitIndex` may
   * be newer than the last batch's, because every entry it covers is already on disk.
   */
  async seal(commitIndex: LogIndex): Promise<void> {
    this.#commitIndex = commitIndex;
    await this.#appendControl("seal", BATCH_HEADER_BYTES);
  }

  /** Like `seal`, but continues in the next segment if the current one is full. */
  async recordCommit(commitIndex: LogIndex, pool: SegmentPool): Promise<void> {
    if (!this.fitsSeal) await this.roll(pool, SECTOR_BYTES);
    await this.seal(commitIndex);
  }

  /** Ends the current segment and starts the next, once `pool` has one for `batchBytes`. */
  async roll(pool: SegmentPool, batchBytes: number): Promise<void> {
    const held = await pool.take(batchBytes);
    held.file.assertLinked?.();
    // Write the `roll` batch only now, because it guarantees that the next segment's file exists
    // durably.
    if (this.#newest !== "roll") {
      await this.#appendControl("roll", BATCH_HEADER_BYTES);
    }
    await this.begin(held, this.#map.current.nextNonce);
    pool.prepare(held.ordinal + 1);
  }

  /** Makes `held` the current segment by adding it to the `LogMap` and writing its first batch. */
  async begin(held: HeldSegment, nonce: Nonce): Promise<void> {
    const position = this.#map.last;
    const followsPlain = this.#map.segments.at(-1)?.isPlain ?? false;
    const nextNonce = drawNonce(this.#context);
    const segment = new Segment(held, { nonce, nextNonce, position });
    const record = segmentRecord({
      ordinal: held.ordinal,
      nextNonce,
      segmentBytes: held.bytes,
      position,
      hardState: this.#hardState,
      followsPlain,
    });
    putSegmentRecord(this.#control, BATCH_HEADER_BYTES, record);
    this.#map.segments.push(segment);
    const end = BATCH_HEADER_BYTES + SEGMENT_RECORD_BYTES;
    await this.#appendControl("segment", end);
  }

  /**
   * Appends a control batch with the commit index of the batches already on disk. With a pending
   * batch's commit index, a crash could leave entries marked as committed that the pending batch
   * was about to replace.
   */
  async #appendControl(kind: BatchKind, end: number): Promise<void> {
    const segment = this.#map.current;
    const commitIndex = this.#commitIndex;
    const stamp = { kind, nonce: segment.nonce, sequence: this.#sequence, commitIndex };
    const bytes = sealBatch(this.#control, end, stamp);
    await this.#write(segment, this.#control, bytes);
    this.#advance(segment, bytes, kind);
  }

  #write(segment: Segment, source: Uint8Array, bytes: number, mayBlock = false): Promise<void> {
    const { file, end } = segment;
    const write = (): Promise<void> =>
      mayBlock && file.writeLone
        ? file.writeLone(source, bytes, end, this)
        : file.write(source, 0, bytes, end);
    return naming("writing", segment.path, write, overwriteDiskFullAdvice);
  }

  #advance(segment: Segment, bytes: number, kind: BatchKind): void {
    segment.end += bytes;
    this.#sequence++;
    this.#newest = kind;
  }
}

/** A larger batch comes from many callers, whose work can overlap with the write, unless it is one entry. */
function isSmall({ byteLength, changes }: BatchBuilder): boolean {
  if (byteLength <= 8 * 1024) return true;
  const [first] = changes;
  const isOneEntry = changes.length === 1 && first?.kind === "run" && first.run.count === 1;
  return isOneEntry && byteLength <= 16 * 1024;
}
