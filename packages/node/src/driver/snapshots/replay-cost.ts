import { type Entry, entryBytes } from "@d-engine/core";
import type { DriverOptions } from "../options.js";

/** What was applied, and how long the state machine took for it. */
export interface Applied {
  readonly bytes: number;
  readonly entries: number;
  readonly applyMs: number;
}

/**
 * What a start would have to replay on top of the newest snapshot. Its length says little: a few thousand
 * transactions can take longer than a million puts.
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

  /** Takes off what a snapshot holds by now. */
  covered({ bytes, entries, applyMs }: Applied): void {
    this.bytes -= bytes;
    this.entries -= entries;
    this.applyMs -= applyMs;
  }

  /** How long a start would take for it: entries must be read and decoded before they are applied. */
  get replayMs(): number {
    return this.applyMs + this.entries * readEntryMs + this.bytes * readByteMs;
  }

  /**
   * How many times what brings about a snapshot there is; from 1 on one is due. Of the time only what it would
   * save counts: a start has to load the `addedRecords` that it has more than the one before.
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
/** Half of what a start may take: the log goes on growing while the snapshot is written. */
const replayMsMax = 1_500;
const readEntryMs = 0.001;
/** A million keys are loaded in four to five seconds. */
const loadRecordMs = 0.004;
/** A gibibyte in a second. */
const readByteMs = 1_000 / 2 ** 30;
