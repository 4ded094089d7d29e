import { EngineError } from "../../../base/errors.ts";
import type { BatchId, LogIndex, Term } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import { type Entry, entryBytes } from "../../../raft/entry.ts";
import type { LogWrite } from "../../../raft/ports/log-store.ts";
import { BatchBuilder } from "../format/batch-builder.ts";
import type { PendingWrites } from "./pending-writes.ts";
import type { TermRuns } from "./term-runs.ts";

/** One batch, ready to be written. */
export interface FilledBatch {
  readonly builder: BatchBuilder;
  readonly commitIndex: LogIndex;
  /** Number of pending writes that this batch makes durable. */
  readonly completes: number;
  /** The newest of those writes, or `undefined` if the batch holds only part of one large write. */
  readonly batch: BatchId | undefined;
  /** False if all its writes have `skipsSeal`. */
  readonly needsSeal: boolean;
}

/**
 * Turns pending writes into batches. Each write is encoded on arrival, while the previous batch is
 * in flight, and whatever exceeds the size limit waits for the next batch. A write that is too
 * large for one batch is split, hard state first, and becomes durable with its last part.
 */
export class BatchQueue {
  readonly #pending: PendingWrites;
  /** Terms of the log as encoded so far. */
  readonly #terms: TermRuns;
  readonly #roomAfter: (batchBytes: number) => number;
  #filling: BatchBuilder;
  #other: BatchBuilder;
  #inFlight: FilledBatch | undefined;
  /** The first pending write that is not fully encoded. */
  #next = 0;
  /**
   * The next part of that write to encode: its hard state, its reset, or the entry at this
   * position.
   */
  #nextEntry = hardStateMissing;
  #commitIndex: LogIndex;
  /** The newest index passed to `committed`. */
  #reportedCommit = 0 as LogIndex;
  #completes = 0;
  #batch: BatchId | undefined;
  #isEmpty = true;
  #needsSeal = false;

  constructor(parts: {
    readonly pending: PendingWrites;
    readonly terms: TermRuns;
    readonly commitIndex: LogIndex;
    readonly batchBytesMax: number;
    readonly batchBytesLimit: number;
    /** Called with each batch's size before it is written. Returns a size limit for the next. */
    readonly roomAfter: (batchBytes: number) => number;
  }) {
    this.#pending = parts.pending;
    this.#terms = parts.terms;
    this.#roomAfter = parts.roomAfter;
    this.#commitIndex = parts.commitIndex;
    this.#filling = new BatchBuilder(parts.batchBytesMax, parts.batchBytesLimit);
    this.#other = new BatchBuilder(parts.batchBytesMax, parts.batchBytesLimit);
  }

  /** The commit index of the newest encoded write. */
  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  /**
   * Records a newer commit index for the next batch or seal. It takes effect once no write is
   * waiting to be encoded, because such a write may replace entries that the index covers.
   */
  committed(index: LogIndex): void {
    if (index > this.#pending.last) return;
    this.#reportedCommit = index;
    if (this.#next === this.#pending.length) this.#adoptReportedCommit();
  }

  get isEmpty(): boolean {
    return this.#isEmpty;
  }

  /** Queues a write. If an entry is too large, throws `INVALID_REQUEST` and queues nothing. */
  push(write: LogWrite): void {
    for (const entry of write.entries) this.#checkSize(entry);
    this.#pending.push(write);
    this.#encode();
  }

  /** Returns the next batch, if any. Call `landed` for the previous batch first. */
  take(): FilledBatch | undefined {
    if (this.#isEmpty) return undefined;
    const filled: FilledBatch = {
      builder: this.#filling,
      commitIndex: this.#commitIndex,
      completes: this.#completes,
      batch: this.#batch,
      needsSeal: this.#needsSeal,
    };
    this.#filling = this.#other;
    this.#other = filled.builder;
    this.#filling.reset(this.#roomAfter(filled.builder.byteLength));
    this.#completes = 0;
    this.#batch = undefined;
    this.#isEmpty = true;
    this.#needsSeal = false;
    this.#inFlight = filled;
    return filled;
  }

  /** Encodes what did not fit in the previous batch. Call it once that batch is in flight. */
  refill(): void {
    this.#encode();
  }

  /** Marks the batch in flight as durable. */
  landed(): void {
    const completes = this.#inFlight?.completes ?? 0;
    this.#inFlight = undefined;
    this.#pending.shift(completes);
    this.#next -= completes;
  }

  #encode(): void {
    while (this.#next < this.#pending.length) {
      const write = this.#pending.at(this.#next);
      if (write.skipsSeal !== true) this.#needsSeal = true;
      if (!this.#encodeWrite(write)) return;
      this.#next++;
      this.#nextEntry = hardStateMissing;
      this.#completes++;
      this.#batch = write.batch;
    }
    this.#adoptReportedCommit();
  }

  #adoptReportedCommit(): void {
    if (this.#reportedCommit > this.#commitIndex) this.#commitIndex = this.#reportedCommit;
  }

  /** Returns whether the write is now fully encoded. */
  #encodeWrite(write: LogWrite): boolean {
    const builder = this.#filling;
    if (this.#nextEntry === hardStateMissing) {
      if (write.hardState !== undefined && !builder.addHardState(write.hardState)) return false;
      this.#nextEntry = resetMissing;
      this.#isEmpty = false;
    }
    if (this.#nextEntry === resetMissing) {
      if (write.reset !== undefined) {
        if (!builder.addReset(write.reset)) return false;
        this.#terms.restart(write.reset);
        // The reset may be alone in its batch, if it did not fit in the previous one.
        this.#isEmpty = false;
      }
      this.#nextEntry = 0;
    }
    const entries = write.entries;
    for (let i = this.#nextEntry; i < entries.length; i++) {
      const entry = entries[i]!;
      const isJoined = entry.payload.kind === "command" && write.joined?.has(entry.payload.command);
      if (!builder.addEntry(entry, this.#openRun, isJoined)) {
        invariant(builder.hasRecords, () => `entry ${entry.index} exceeds a segment`);
        this.#nextEntry = i;
        return false;
      }
      this.#isEmpty = false;
    }
    // Advance the commit index only with the write's last entry. If the index reached the disk
    // earlier, it could cover old entries that this write replaces.
    if (write.commitIndex > this.#commitIndex) this.#commitIndex = write.commitIndex;
    return true;
  }

  #checkSize(entry: Entry): void {
    const bytesMax = this.#filling.bytesLimit - entryOverheadBytes;
    if (entryBytes(entry) <= bytesMax) return;
    throw new EngineError(
      "INVALID_REQUEST",
      `entry ${entry.index} is ${entryBytes(entry)} bytes, but the largest log segment ` +
        `holds ${bytesMax}`,
    );
  }

  readonly #openRun = (first: LogIndex, term: Term): Term => {
    const previous = this.#terms.termAt((first - 1) as LogIndex);
    this.#terms.replaceFrom(first, term);
    return previous;
  };
}

const hardStateMissing = -2;
const resetMissing = -1;
/** A generous allowance for the header, run head and length prefix of an entry alone in a batch. */
const entryOverheadBytes = 512;
