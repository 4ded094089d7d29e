import { type Entry, entryBytes } from "../../../../raft/entry.ts";

/** The amount of log applied, and how long the state machine took. */
export interface Applied {
  readonly bytes: number;
  readonly entries: number;
  readonly applyMs: number;
}

/**
 * Estimates the cost of replaying the log after the newest snapshot on restart. Log length alone is
 * a poor measure: a few thousand transactions can take longer than a million puts.
 */
export class ReplayCost implements Applied {
  bytes: number;
  entries: number;
  applyMs: number;

  constructor({ bytes, entries, applyMs }: Applied = NOTHING) {
    this.bytes = bytes;
    this.entries = entries;
    this.applyMs = applyMs;
  }

  add(entry: Entry): void {
    this.bytes += entryBytes(entry);
    this.entries += 1;
  }

  /** Subtracts the work that a new snapshot covers. */
  covered({ bytes, entries, applyMs }: Applied): void {
    this.bytes -= bytes;
    this.entries -= entries;
    this.applyMs -= applyMs;
  }

  /** The time that a start would take to replay all of it. */
  get replayMs(): number {
    return this.applyMs + this.entries * readEntryMs + this.bytes * readByteMs;
  }

  /**
   * Returns the replay time as a multiple of its limit. Only the net time that a snapshot would save
   * counts, because a restart would also have to load the `addedRecords` new records in it.
   *
   * `large` describes the next snapshot if it is too large to write often. The limit then grows with
   * the time to load it, and the time to read the log is left to the limit on bytes.
   */
  excess(addedRecords: number, large: SnapshotSize | undefined): number {
    const savedMs = this.applyMs + this.entries * readEntryMs - addedRecords * loadRecordMs;
    if (large === undefined) return (savedMs + this.bytes * readByteMs) / replayMsMax;
    const loadMs = large.records * loadRecordMs + large.bytes * readByteMs;
    return savedMs / Math.max(replayMsMax, loadsPerReplay * loadMs);
  }
}

export interface SnapshotSize {
  readonly bytes: number;
  readonly records: number;
}

const NOTHING: Applied = { bytes: 0, entries: 0, applyMs: 0 };
/** Replay gets half of the startup budget, since the log keeps growing during a snapshot. */
const replayMsMax = 1_500;
/** Replay may take this many times as long as loading a large snapshot. */
const loadsPerReplay = 3;
const readEntryMs = 0.001;
/** Time to load one record. Loading a million keys takes four to five seconds. */
const loadRecordMs = 0.004;
/** Time to read one byte, at one GiB per second. */
const readByteMs = 1_000 / 2 ** 30;
