import type { LogIndex } from "../../../../base/ids.ts";
import type { Entry } from "../../../../raft/entry.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { PagedState, PageStore } from "../../../../raft/ports/page-store.ts";
import type { SnapshotStore } from "../../../../raft/ports/snapshot-store.ts";
import type { StateMachine } from "../../../../raft/ports/state-machine.ts";
import type { AppliedConfiguration } from "../membership/applied-configuration.ts";
import type { ResolvedDriverOptions } from "../options.ts";
import { type Applied, ReplayCost } from "./replay-cost.ts";

export interface LogBudgetSetup {
  readonly options: ResolvedDriverOptions;
  readonly log: Pick<LogStore, "bytesAfter" | "preallocatedBytes">;
  readonly snapshots: Pick<SnapshotStore, "newest">;
  readonly stateMachine: Pick<StateMachine, "snapshotRecords"> & {
    readonly paged?: Pick<PagedState, "counts" | "changedBytesMax"> | undefined;
  };
  readonly pages?: Pick<PageStore, "isConverted" | "newest"> | undefined;
  readonly configuration: Pick<AppliedConfiguration, "current">;
}

/** The counts at the moment when a snapshot captured the state. */
export interface BudgetMark {
  readonly applied: Applied;
  readonly records: number;
  readonly preallocatedBytes: number;
}

/**
 * Decides when a snapshot is due and how much log a node keeps (rule: log-retention).
 *
 * A small snapshot is due at fixed thresholds. A large one also waits until the log since the last
 * one is as large as itself, so that the bytes written per byte stored do not grow with the store.
 * A checkpoint costs only what has changed, so it is due at the thresholds, and as soon as the log
 * would slow down a start. Limits that the user has not set follow the size of the state, and are
 * lower without peers.
 */
export class LogBudget {
  readonly #setup: LogBudgetSetup;
  readonly #unset: ReadonlySet<string>;
  /** The cost of replaying the entries applied since the newest snapshot. */
  #since: ReplayCost;
  /** The disk space of the log since the newest snapshot, as of the last `measure`. */
  #diskBytes = 0;
  /** Number of records in the newest snapshot, or in the state at startup. */
  #coveredRecords: number;
  #coveredPreallocatedBytes = 0;
  /**
   * The largest expected snapshot size since the newest snapshot, and in the period before it. The
   * log size limit follows these, so that it does not drop below the log when the store shrinks.
   */
  #peakBytes: number;
  #earlierPeakBytes = 0;
  /** The live bytes of the page files, as of the newest checkpoint. */
  #storedBytes: number;
  /** The replay time of the entries that were applied while the newest checkpoint was written. */
  #overrunMs = 0;

  /** `replayed` is the amount of log that recovery applied after the newest snapshot. */
  constructor(setup: LogBudgetSetup, replayed: Applied) {
    this.#setup = setup;
    this.#unset = new Set(setup.options.unset);
    this.#since = new ReplayCost(replayed);
    this.#coveredRecords = this.#records;
    this.#storedBytes = setup.stateMachine.paged?.counts.liveBytes ?? 0;
    this.#peakBytes = this.#newestBytes + replayed.bytes;
  }

  /** Whether checkpoints cover the log. A snapshot then changes none of the counts. */
  get isPaged(): boolean {
    return this.#setup.pages?.isConverted === true;
  }

  /** The time that a start would take to replay the log. */
  get replayMs(): number {
    return this.#since.replayMs;
  }

  /** About the disk space of the log since the newest snapshot or checkpoint. */
  get logBytes(): number {
    return Math.max(this.#since.bytes, this.#diskBytes);
  }

  entryApplied(entry: Entry): void {
    this.#since.add(entry);
  }

  applyTook(tookMs: number): void {
    this.#since.applyMs += tookMs;
  }

  /** Updates the figures that are too costly to keep current. Call periodically. */
  measure(): void {
    const { log, snapshots, pages } = this.#setup;
    const newest = this.isPaged ? pages?.newest : snapshots.newest?.lastIncluded;
    const covered = newest?.index ?? (0 as LogIndex);
    // Entries that are not applied yet must not make one snapshot due after another.
    this.#diskBytes = this.#since.entries === 0 ? 0 : (log.bytesAfter?.(covered) ?? 0);
    this.#peakBytes = Math.max(this.#peakBytes, this.#snapshotBytes);
  }

  /** Returns the counts to pass to `covered` once a snapshot of the current state is durable. */
  mark(): BudgetMark {
    const preallocatedBytes = this.#setup.log.preallocatedBytes ?? 0;
    return { applied: new ReplayCost(this.#since), records: this.#records, preallocatedBytes };
  }

  covered({ applied, records, preallocatedBytes }: BudgetMark): void {
    this.#since.covered(applied);
    this.#overrunMs = this.#since.replayMs;
    this.#diskBytes = 0;
    this.#storedBytes = this.#setup.stateMachine.paged?.counts.liveBytes ?? 0;
    this.#coveredRecords = records;
    this.#coveredPreallocatedBytes = preallocatedBytes;
    this.#earlierPeakBytes = this.#peakBytes;
    this.#peakBytes = this.#newestBytes;
  }

  /** Starts counting again after a snapshot from another node has replaced the state. */
  installed(): void {
    this.covered(this.mark());
  }

  /** Whether `excess` has reached 1. Runs after every write, so it first tries cheap bounds. */
  get isDue(): boolean {
    const since = this.#since;
    const { snapshotLogBytes, snapshotEntries } = this.#setup.options;
    const mayBeDue =
      this.logBytes >= Math.min(snapshotLogBytes, loneLogBytes) ||
      since.entries >= snapshotEntries ||
      since.replayMs >= checkpointReplayMs.min;
    return mayBeDue && this.excess >= 1;
  }

  /** The log since the newest snapshot, as a multiple of the threshold. A snapshot is due at 1. */
  get excess(): number {
    const since = this.#since;
    const snapshotBytes = this.#snapshotBytes;
    const isLarge = !this.isPaged && snapshotBytes > smallSnapshotBytes;
    // Lone writes are padded to whole sectors, so they take far more disk space than their entries.
    const paddedBytes = this.logBytes;
    const bytes = this.#isLoneDefault("snapshotLogBytes") ? paddedBytes : since.bytes;
    const bySize = isLarge ? paddedBytes / this.#amortizingBytes(snapshotBytes) : Infinity;
    const byEntries = since.entries / this.#setup.options.snapshotEntries;
    const large = isLarge ? { bytes: snapshotBytes, records: this.#records } : undefined;
    return Math.max(
      Math.min(bytes / this.#thresholdBytes, bySize),
      this.#unset.has("snapshotEntries") ? Math.min(byEntries, bySize) : byEntries,
      this.isPaged
        ? since.replayMs / this.#replayMsMax
        : since.excess(Math.max(0, this.#records - this.#coveredRecords), large),
    );
  }

  /** Returns how far a large snapshot that began at `mark` lags behind the log written since. */
  lagBytes(mark: BudgetMark, writtenBytes: number): number {
    if (this.#snapshotBytes <= smallSnapshotBytes) return 0;
    return Math.max(0, this.#since.bytes - mark.applied.bytes - writtenBytes);
  }

  /** Bytes of log to retain for followers. */
  get tailBytes(): number {
    const { logTailBytes } = this.#setup.options;
    if (!this.#unset.has("logTailBytes")) return logTailBytes;
    if (this.#isAlone) return 0;
    // Sending the log is cheaper than sending a snapshot for as long as it is smaller.
    const grows = this.#unset.has("logBytesMax");
    return grows ? Math.max(logTailBytes, this.#newestBytes) : logTailBytes;
  }

  /** The tail that the user has asked for, or 0. */
  get configuredTailBytes(): number {
    return this.#unset.has("logTailBytes") ? 0 : this.#setup.options.logTailBytes;
  }

  /** The log size at which writes are rejected. */
  get logBytesMax(): number {
    const { logBytesMax } = this.#setup.options;
    if (!this.#unset.has("logBytesMax")) return logBytesMax;
    const peakBytes = Math.max(this.#peakBytes, this.#earlierPeakBytes);
    // The log may grow as much again while the snapshot is being written.
    return Math.max(logBytesMax, Math.ceil(this.tailBytes + 2 * snapshotsPerLogMax * peakBytes));
  }

  /** Bytes of purged log to keep for reuse: enough to last until the next purge. */
  get spareBytes(): number {
    const snapshotBytes = this.isPaged ? 0 : this.#newestBytes;
    const bytes = sparesPerThreshold * Math.max(this.#thresholdBytes, snapshotBytes);
    return Math.min(bytes, this.logBytesMax / 2);
  }

  /** Whether to remove the oldest snapshot before writing the next one, rather than afterward. */
  get removesDisplacedFirst(): boolean {
    return this.#isLoneDefault("snapshotsKept");
  }

  /**
   * Returns how much log must be written to justify a snapshot of this size. The snapshot and the
   * zero-filling of new segments may together write `overheadMax` bytes per byte of log.
   */
  #amortizingBytes(snapshotBytes: number): number {
    const { log, options } = this.#setup;
    const filledBytes = (log.preallocatedBytes ?? 0) - this.#coveredPreallocatedBytes;
    const bytes = Math.max(snapshotBytes, (snapshotBytes + filledBytes) / overheadMax);
    const limit = this.#unset.has("logBytesMax") ? Infinity : options.logBytesMax / 2;
    return Math.min(bytes, snapshotsPerLogMax * snapshotBytes, limit);
  }

  /**
   * Estimates the size of a snapshot of the current state. A new record is assumed to be as large
   * as the average entry, and a removed one as large as the average record.
   */
  get #snapshotBytes(): number {
    if (this.isPaged) return this.#storedBytes;
    const [records, covered] = [this.#records, this.#coveredRecords];
    if (records < covered) return (this.#newestBytes * records) / covered;
    const { bytes, entries } = this.#since;
    return this.#newestBytes + bytes * Math.min(1, (records - covered) / Math.max(1, entries));
  }

  get #replayMsMax(): number {
    const { min, max, peak, perByte } = checkpointReplayMs;
    const changedBytesMax = this.#setup.stateMachine.paged?.changedBytesMax ?? 0;
    return Math.max(min, Math.min(max, peak - this.#overrunMs, changedBytesMax * perByte));
  }

  get #thresholdBytes(): number {
    const { snapshotLogBytes } = this.#setup.options;
    return this.#isLoneDefault("snapshotLogBytes") ? loneLogBytes : snapshotLogBytes;
  }

  #isLoneDefault(setting: "snapshotLogBytes" | "snapshotsKept"): boolean {
    return this.#isAlone && this.#unset.has(setting);
  }

  get #isAlone(): boolean {
    return this.#setup.configuration.current.members.length === 1;
  }

  get #newestBytes(): number {
    return this.isPaged ? this.#storedBytes : (this.#setup.snapshots.newest?.bytes ?? 0);
  }

  get #records(): number {
    return this.#setup.stateMachine.snapshotRecords ?? 0;
  }
}

/** A snapshot up to this size is cheap enough to write whenever a threshold is reached. */
const smallSnapshotBytes = 16 * 2 ** 20;
/**
 * The default `snapshotLogBytes` of a node without peers. With two snapshots of a full history of
 * small values, its directory stays below 64 MB.
 */
const loneLogBytes = 20 * 2 ** 20;
/**
 * A checkpoint is due at this replay time, which follows the limit on changed pages. The log grows
 * during the checkpoint, which therefore starts early enough to end at `peak`. A start's code is cold
 * and takes about twice as long, so that is a second.
 */
const checkpointReplayMs = { min: 150, max: 360, peak: 480, perByte: 150 / (32 * 2 ** 20) };

/** Keeps the total, including the log itself and its framing, below 2.5 bytes per byte stored. */
const overheadMax = 1.45;
/** A snapshot is due at the latest when the log since the last one is this many times as large. */
const snapshotsPerLogMax = 3;
/** The log passes its threshold while the snapshot is being written. */
const sparesPerThreshold = 1.5;
