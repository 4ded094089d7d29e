import type { LogId, LogIndex, Term } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { HardState } from "../../../raft/effects.ts";
import type { Entry } from "../../../raft/entry.ts";
import { entrySize, writeEntry } from "../../../wire/codec/entry-encoder.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import { type BatchStamp, sealBatch } from "./batch-header.ts";
import { putUint32 } from "./little-endian.ts";
import { BATCH_HEADER_BYTES, padToSector, SECTOR_BYTES } from "./log-format.ts";
import {
  ENTRY_LENGTH_BYTES,
  HARD_STATE_RECORD_BYTES,
  putHardState,
  putReset,
  putRunHead,
  RESET_RECORD_BYTES,
  RUN_HEAD_BYTES,
} from "./records.ts";

/** The position of a run of entries within its batch, for the in-memory index. */
export interface BatchRun {
  readonly first: LogIndex;
  readonly count: number;
  readonly term: Term;
  readonly previousTerm: Term;
  /** Offset of the run's head from the start of the batch. */
  readonly offset: number;
}

/** One change that a batch makes to the log. Changes apply in order. */
export type LogChange =
  | { readonly kind: "run"; readonly run: BatchRun }
  /** Discards all earlier entries. The log continues after `base` (rule: log-replay). */
  | { readonly kind: "reset"; readonly base: LogId };

/**
 * Encodes hard states, resets and entries into one data batch, in a single pass and into a reused
 * buffer. A log has two builders, so it can fill one while writing the other.
 */
export class BatchBuilder {
  readonly #writer: Writer;
  readonly #bytesMax: number;
  /** Size limit for a batch that holds a single large record. */
  readonly bytesLimit: number;
  /** The size at which this batch is full, at most `#bytesMax`. */
  #fullBytes: number;
  #changes: LogChange[] = [];
  #open:
    | { first: number; count: number; term: Term; previousTerm: Term; offset: number }
    | undefined;
  #hardState: HardState | undefined;

  /**
   * `bytesMax` limits a batch's size on disk, and `bytesLimit` limits a batch with a single record.
   * Both must be multiples of the sector size.
   */
  constructor(bytesMax: number, bytesLimit: number) {
    invariant(
      bytesMax % SECTOR_BYTES === 0,
      `maximum batch size ${bytesMax} is not a multiple of the sector size`,
    );
    invariant(
      bytesLimit % SECTOR_BYTES === 0,
      `batch limit ${bytesLimit} is not a multiple of the sector size`,
    );
    this.#bytesMax = bytesMax;
    this.#fullBytes = bytesMax;
    this.bytesLimit = bytesLimit;
    this.#writer = new Writer(new Uint8Array(Math.min(initialBytes, bytesMax)));
    this.#writer.position = BATCH_HEADER_BYTES;
  }

  /** Size of the batch on disk. */
  get byteLength(): number {
    return padToSector(this.#writer.position);
  }

  /** The finished batch is `bytes[0, byteLength)`. */
  get bytes(): Uint8Array {
    return this.#writer.bytes;
  }

  get changes(): readonly LogChange[] {
    return this.#changes;
  }

  /** The newest hard state in this batch. */
  get hardState(): HardState | undefined {
    return this.#hardState;
  }

  get hasRecords(): boolean {
    return this.#writer.position > BATCH_HEADER_BYTES;
  }

  /** Adds a hard state. Returns `false`, and adds nothing, if it does not fit. */
  addHardState(state: HardState): boolean {
    if (!this.#fits(HARD_STATE_RECORD_BYTES)) return false;
    this.#closeRun();
    this.#writer.ensure(HARD_STATE_RECORD_BYTES);
    putHardState(this.#writer.bytes, this.#writer.position, state);
    this.#writer.position += HARD_STATE_RECORD_BYTES;
    this.#hardState = state;
    return true;
  }

  /** Adds a reset of the log to `base`. Returns `false`, and adds nothing, if it does not fit. */
  addReset(base: LogId): boolean {
    if (!this.#fits(RESET_RECORD_BYTES)) return false;
    this.#closeRun();
    this.#writer.ensure(RESET_RECORD_BYTES);
    putReset(this.#writer.bytes, this.#writer.position, base);
    this.#writer.position += RESET_RECORD_BYTES;
    this.#changes.push({ kind: "reset", base });
    return true;
  }

  /**
   * Adds an entry, or returns `false` if it does not fit. An entry that does not continue the
   * current run starts a new one and calls `openRun`, which returns the previous entry's term. An entry
   * that `isJoined` to the one before it may make the batch as large as a single record could.
   */
  addEntry(
    entry: Entry,
    openRun: (first: LogIndex, term: Term) => Term,
    isJoined = false,
  ): boolean {
    const writer = this.#writer;
    const open = this.#open;
    const extendsRun =
      open !== undefined && entry.index === open.first + open.count && entry.term === open.term;
    const headBytes = extendsRun ? 0 : RUN_HEAD_BYTES;
    const length = entrySize(entry);
    if (!this.#fits(headBytes + ENTRY_LENGTH_BYTES + length, isJoined)) return false;
    if (!extendsRun) this.#openRun(entry, openRun(entry.index, entry.term));
    writer.ensure(ENTRY_LENGTH_BYTES);
    putUint32(writer.bytes, writer.position, length);
    writer.position += ENTRY_LENGTH_BYTES;
    writeEntry(writer, entry);
    this.#open!.count++;
    return true;
  }

  /** Writes the header. Nothing may be added until `reset`. */
  finish(stamp: BatchStamp): void {
    this.#closeRun();
    this.#writer.ensure(SECTOR_BYTES);
    sealBatch(this.#writer.bytes, this.#writer.position, stamp);
  }

  /** Empties the builder but keeps its buffer. `roomBytes` lowers `bytesMax` for the next batch. */
  reset(roomBytes = this.#bytesMax): void {
    this.#fullBytes = Math.min(this.#bytesMax, roomBytes);
    this.#writer.position = BATCH_HEADER_BYTES;
    this.#changes = [];
    this.#open = undefined;
    this.#hardState = undefined;
  }

  #fits(bytes: number, isJoined = false): boolean {
    const bound = this.hasRecords && !isJoined ? this.#fullBytes : this.bytesLimit;
    return this.#writer.position + bytes <= bound;
  }

  #openRun(entry: Entry, previousTerm: Term): void {
    this.#closeRun();
    const writer = this.#writer;
    this.#open = {
      first: entry.index,
      count: 0,
      term: entry.term,
      previousTerm,
      offset: writer.position,
    };
    writer.ensure(RUN_HEAD_BYTES);
    writer.position += RUN_HEAD_BYTES;
  }

  /** Fills in the run's head, which precedes the entries, now that their count is known. */
  #closeRun(): void {
    const open = this.#open;
    if (open === undefined) return;
    this.#open = undefined;
    const { first, count, term, previousTerm, offset } = open;
    const byteLength = this.#writer.position - offset - RUN_HEAD_BYTES;
    const run = { first: first as LogIndex, count, term, previousTerm, offset, byteLength };
    putRunHead(this.#writer.bytes, offset, run);
    this.#changes.push({ kind: "run", run });
  }
}

const initialBytes = 256 * 1024;
