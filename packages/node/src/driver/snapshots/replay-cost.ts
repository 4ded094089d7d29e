import { type Entry, entryBytes } from "@d-engine/core";
import type { DriverOptions } from "../options.js";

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

  /** Estimated replay time, including reading and decoding the entries. */
  get replayMs(): number {
    return this.applyMs + this.entries * readEntryMs + this.bytes * readByteMs;
  }

  /**
   * Returns the replay cost as a multiple of the snapshot threshold. A snapshot is due at 1. Only
   * the net time that a snapshot would save counts, because a restart would also have to load the
   * `addedRecords` new records in it.
   */
  excess({ snapshotLogBytes, snapshotEntries }: ReplayBounds, addedRecords: number): number {
    return Math.max(
      this.bytes / snapshotLogBytes,
      this.entries / snapshotEntries,
      (this.replayMs - Math.max(0, addedRecords) * loadRecordMs) / replayMsMax,
    );
  }
}

type ReplayBounds = Pick<DriverOptions, "snapshotLogBytes" | "snapshotEntries">;

const NOTHING: Applied = { bytes: 0, entries: 0, applyMs: 0 };
/** Replay gets half of the startup budget, since the log keeps growing during a snapshot. */
const replayMsMax = 1_500;
const readEntryMs = 0.001;
/** Time to load one record. Loading a million keys takes four to five seconds. */
const loadRecordMs = 0.004;
/** Time to read one byte, at one GiB per second. */
const readByteMs = 1_000 / 2 ** 30;
