import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { LogIndex } from "../../../../base/ids.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import {
  type CleaningEffort,
  type CleaningPass,
  PageFailure,
} from "../../../../raft/ports/page-store.ts";
import { Cooldown } from "../snapshots/cooldown.ts";
import type { LogBudget } from "../snapshots/log-budget.ts";
import { Pacer } from "../snapshots/pacer.ts";
import {
  CheckpointAbandoned,
  CheckpointWriter,
  type CheckpointWriterSetup,
} from "./checkpoint-writer.ts";
import { DiskPressure } from "./disk-pressure.ts";

export interface CheckpointerSetup extends CheckpointWriterSetup {
  readonly budget: Pick<LogBudget, "isDue" | "replayMs" | "logBytes" | "mark" | "covered">;
  readonly logger: Logger;
  /** If true, pages are only written to limit memory, or on request. */
  readonly skipsMaintenance?: boolean | undefined;
  /** Whether the state machine has applied only a part of its current entry. */
  readonly isWithinEntry: () => boolean;
  /** Called when `holdsApply` may have become false. */
  readonly resumeApply: () => void;
  /** Called when a checkpoint has become durable, and counts for the next start. */
  readonly onDurable: () => void;
  readonly failed: (error: Error) => void;
}

/**
 * Multiples of `changedBytesMax` at which applying waits for a flush in progress; at which writes
 * are refused while flushes fail; and at which applying waits even then.
 */
const changedLimits = { flushing: 1.5, refusing: 4, failing: 8 };

/** A node counts as idle with at most this many entries between two ticks. */
const idleEntriesMax = 100;
/** An idle or stopping node takes a checkpoint if that saves its next start this much time. */
const idleReplayMs = 40;
/** An idle node also takes one if this share of `changedBytesMax` has changed or been freed, or this many bytes. */
const idleChanged = { share: 1 / 16, bytes: 2 * 2 ** 20 };
const idleEveryMs = 10_000;
/** A run shorter than this may not have given the cleaner enough time, so it cleans when it stops. */
const shortRunMs = 60_000;
/** Bounds that cleaning. Each round writes about one file, and none begins after `ms`. */
const stopCleaningMax = { rounds: 4, ms: 1_000 };

/**
 * Writes checkpoints, cleans sparse files and deletes unused ones, one task at a time
 * (rule: checkpoints). A failed task never stops the node, because nothing depends on it yet.
 */
export class Checkpointer {
  readonly #setup: CheckpointerSetup;
  readonly #writer: CheckpointWriter;
  readonly #backOff: Cooldown;
  readonly #pressure: DiskPressure;
  readonly #startedMs: number;
  #task: Promise<void> | undefined;
  #isRootless = false;
  /** The last failure, until pages have been written again. */
  #failure: Error | undefined;
  /** Whether that failure came from a disk that really had too little free space. */
  #lackedSpace = false;
  #isClosed = false;

  /** Whether the next checkpoint is due, whatever has been applied. */
  #isWanted = false;
  /** Whether pages have been written that no root lists, and that a start would write again. */
  #hasLoosePages = false;
  #wantsConversion = false;
  #mayHaveGarbage = true;
  #callers: PromiseWithResolvers<void> | undefined;
  #cleaning: CleaningPass | undefined;
  /** The effort for which no file was worth cleaning, since the last flush. */
  #cleanFor: CleaningEffort | undefined;
  /** Whether no file was worth cleaning, since the full disk was last measured. */
  #isCleanForFullDisk = false;
  /** Cleaning gets a slice between any two flushes, or steady writes would starve it. */
  #isCleaningNext = false;
  #tickedIndex: LogIndex;
  #idleDueMs = Number.NEGATIVE_INFINITY;

  constructor(setup: CheckpointerSetup) {
    this.#setup = setup;
    this.#writer = new CheckpointWriter(setup);
    this.#backOff = new Cooldown(setup.clock);
    this.#pressure = new DiskPressure(setup);
    this.#startedMs = setup.clock.nowMs();
    this.#tickedIndex = setup.stateMachine.lastApplied;
  }

  /** Whether applying must wait, so that changed pages stay bounded and can be written. */
  get holdsApply(): boolean {
    const { isWithinEntry } = this.#setup;
    const pressure = this.#pressure;
    // Only a checkpoint frees files, and it needs the end of the entry.
    if (pressure.awaitsUnusedFiles && !isWithinEntry()) return true;
    if (this.#failure !== undefined)
      return this.#changedShare >= changedLimits.failing && !this.#keepsInMemory;
    const needsSpace = this.#needsRoot || (this.#task !== undefined && this.#cleansFirst);
    if (needsSpace && !isWithinEntry()) return true;
    if (this.#task === undefined) return false;
    // Otherwise a run of large commands could put off the checkpoint forever.
    return this.#changedShare >= changedLimits.flushing || (this.#isRootless && !isWithinEntry());
  }

  get #cleansFirst(): boolean {
    return this.#pressure.isTight || this.#pressure.hasNoSpaceBeside(this.#cleaning);
  }

  /** A flush frees no file, so one long entry after another could use up a full disk. */
  get #needsRoot(): boolean {
    return this.#hasLoosePages && this.#pressure.isFull && !this.#isClosed;
  }

  get #changedShare(): number {
    const { state } = this.#setup;
    return state.changedBytes / state.changedBytesMax;
  }

  /** The reason for rejecting writes while the changed pages cannot be written. */
  get refusal(): string | undefined {
    if (this.#failure === undefined || this.#keepsInMemory) return undefined;
    const { changedBytes, changedBytesMax } = this.#setup.state;
    if (changedBytes < changedLimits.refusing * changedBytesMax) return undefined;
    return `${changedBytes} bytes of changes are waiting for a checkpoint: ${this.#failure.message}`;
  }

  /**
   * Whether a directory of format 1 has no space for its pages. They then stay in memory, as all
   * data did in the older release. Any limit would stop a larger store from serving at all.
   */
  get #keepsInMemory(): boolean {
    return !this.#setup.pages.isConverted && isEngineError(this.#failure, "DISK_FULL");
  }

  /** Starts the next task, if there is one. Call it only between two slices of applying. */
  check(): void {
    if (this.#task !== undefined || this.#isClosed) return;
    const task = this.#nextTask();
    if (task === undefined) return;
    this.#task = task
      .catch((error: unknown) => this.#failed(error))
      .finally(() => {
        this.#task = undefined;
        this.#isRootless = false;
        this.#measure();
        this.check();
        this.#setup.resumeApply();
      });
  }

  /** Call it about twice a second. */
  tick(): void {
    const { state, stateMachine, pages, skipsMaintenance } = this.#setup;
    const isIdle = stateMachine.lastApplied - this.#tickedIndex <= idleEntriesMax;
    this.#tickedIndex = stateMachine.lastApplied;
    state.tick();
    this.#mayHaveGarbage = true;
    const wasFull = this.#pressure.isFull;
    this.#measure();
    if (!skipsMaintenance && this.#task === undefined) {
      if (isIdle && pages.isConverted) this.#checkIdle();
      if (this.#pressure.wantsCheckpoint) this.#isWanted = true;
      this.#planCleaning(isIdle ? "idle" : "busy");
    }
    this.check();
    if (wasFull) this.#setup.resumeApply();
  }

  /** Asks for a checkpoint. */
  request(): void {
    this.#isWanted = true;
    this.check();
  }

  /** Asks for a checkpoint, after which the directory's format is raised. */
  convert(): void {
    this.#wantsConversion = true;
    this.check();
  }

  /** Resolves once a checkpoint of everything applied so far is durable. */
  save(): Promise<void> {
    if (this.#isClosed) return Promise.reject(closing());
    this.#callers ??= Promise.withResolvers();
    const { promise } = this.#callers;
    // The caller may be in the middle of a slice.
    this.#setup.clock.defer(() => this.check());
    return promise;
  }

  /** Rewrites the files that are not nearly full of live pages. Resolves to whether there were any. */
  async compact(): Promise<boolean> {
    if (this.#cleaning === undefined) this.#clean("thorough");
    const isNeeded = this.#cleaning !== undefined;
    while (this.#cleaning !== undefined) {
      this.check();
      await (this.#task ?? this.save());
      if (this.#isClosed) throw closing();
    }
    await this.save();
    return isNeeded;
  }

  /** Resolves once the files that nothing needs now are deleted. */
  async sweep(): Promise<void> {
    this.#mayHaveGarbage = true;
    this.check();
    await this.#task;
  }

  /** Forgets the state that a snapshot from another node has replaced. */
  installed(): void {
    this.#writer.abandon();
    this.#cleaning = undefined;
    this.#isWanted = true;
  }

  /** Resolves once no file is in use. After a clean stop, the next start has little to replay. */
  async close(isClean: boolean): Promise<void> {
    const { pages, budget, clock, isWithinEntry, skipsMaintenance } = this.#setup;
    const wasShort = clock.nowMs() - this.#startedMs < shortRunMs;
    this.#isClosed = true;
    this.#callers?.reject(closing());
    if (!isClean) this.#writer.abandon();
    await this.#task;
    if (!isClean || skipsMaintenance || !pages.isConverted || isWithinEntry()) return;
    try {
      if (budget.replayMs >= idleReplayMs || this.#isWanted || this.#hasLoosePages) {
        await this.#checkpoint();
        await this.#sweep();
      }
      const mayClean = this.#failure === undefined && !this.#pressure.isFull;
      if (wasShort && mayClean) await this.#cleanBeforeStop();
    } catch (error) {
      this.#failed(error);
    }
  }

  /** Without this, each run of a script would add a file, and no run would last until one is cleaned. */
  async #cleanBeforeStop(): Promise<void> {
    const { state, clock, counters } = this.#setup;
    const endMs = clock.nowMs() + stopCleaningMax.ms;
    for (let round = 0; round < stopCleaningMax.rounds && clock.nowMs() < endMs; round++) {
      if (this.#cleaning === undefined) this.#clean("idle", state.changedBytesMax);
      const steps = this.#cleaning;
      if (steps === undefined) return;
      const pacer = new Pacer(clock);
      while (this.#cleaning !== undefined && state.changedBytes < state.changedBytesMax) {
        if (pacer.spent) await pacer.turn();
        if (steps.next().done !== true) continue;
        this.#cleaning = undefined;
        counters.pageCleanings += 1;
      }
      await this.#checkpoint();
      await this.#sweep();
    }
  }

  #nextTask(): Promise<void> | undefined {
    const { state, stateMachine, pages, budget, isWithinEntry, skipsMaintenance } = this.#setup;
    const isAsked = this.#callers !== undefined;
    const backsOff = this.#failure !== undefined && !isAsked && !this.#backOff.over;
    if (this.#mayHaveGarbage && (!backsOff || this.#lackedSpace)) {
      this.#mayHaveGarbage = false;
      if (pages.hasGarbage((file) => state.needs(file))) return this.#sweep();
    }
    if (backsOff) return undefined;
    if (this.#pressure.isFull) this.#planCleaningOfFullDisk();
    if (this.#cleaning !== undefined && this.#isCleaningNext)
      return this.#cleanSlice(this.#cleaning);
    // Empty trees can exceed a tiny limit, but a checkpoint before the first entry writes nothing.
    const isFull = state.changedBytes >= state.changedBytesMax && stateMachine.lastApplied > 0;
    if (!pages.isConverted && !this.#wantsConversion) {
      if (isFull || isAsked || this.#isWanted) return this.#flush();
    } else if (isAsked || isFull || this.#isWanted || this.#wantsConversion || this.#needsRoot) {
      if (!isWithinEntry()) return this.#checkpoint();
      this.#isRootless = isFull;
      return isFull ? this.#flush() : undefined;
    } else if (!skipsMaintenance && budget.isDue) {
      return isWithinEntry() ? undefined : this.#checkpoint();
    }
    return this.#cleaning === undefined ? undefined : this.#cleanSlice(this.#cleaning);
  }

  #measure(): void {
    if (this.#isClosed) return;
    if (!this.#setup.skipsMaintenance) this.#pressure.measure();
    this.#isCleanForFullDisk = false;
    if (!this.#lackedSpace || !this.#fits) return;
    this.#lackedSpace = false;
    this.#backOff.succeeded();
  }

  get #fits(): boolean {
    const { state, pages } = this.#setup;
    return state.changedBytes < (pages.freeBytes() ?? Number.POSITIVE_INFINITY);
  }

  #checkIdle(): void {
    const { state, pages, budget, clock } = this.#setup;
    if (clock.nowMs() < this.#idleDueMs) return;
    const dueBytes = Math.min(idleChanged.bytes, idleChanged.share * state.changedBytesMax);
    const freesSpace =
      state.changedBytes + state.freedBytes >= dueBytes && pages.newest !== undefined;
    if (!freesSpace && budget.replayMs < idleReplayMs) return;
    this.#idleDueMs = clock.nowMs() + idleEveryMs;
    this.#isWanted = true;
  }

  #planCleaningOfFullDisk(): void {
    if (this.#cleaning !== undefined || this.#isWanted || this.#isCleanForFullDisk) return;
    this.#isCleanForFullDisk = true;
    const bytesMax = this.#pressure.cleaningBytes;
    if (bytesMax > 0) this.#cleaning = this.#setup.state.clean("thorough", bytesMax);
  }

  #planCleaning(effort: CleaningEffort): void {
    if (this.#pressure.isFull) return;
    if (this.#cleaning !== undefined || this.#isWanted || this.#cleanFor === effort) return;
    this.#cleanFor = effort;
    this.#clean(effort);
  }

  #clean(effort: CleaningEffort, bytesMax = Number.POSITIVE_INFINITY): void {
    const { state, pages } = this.#setup;
    if (pages.bytes === 0) return;
    // The files are deleted only when the pass is done, so their live pages must fit beside them.
    const freeBytes = pages.freeBytes() ?? Number.POSITIVE_INFINITY;
    this.#cleaning = state.clean(effort, Math.min(bytesMax, freeBytes / 2));
  }

  async #cleanSlice(steps: Iterator<void>): Promise<void> {
    const { state, clock, counters } = this.#setup;
    const pacer = new Pacer(clock);
    this.#isCleaningNext = false;
    await pacer.turn();
    while (steps === this.#cleaning && !this.#isClosed) {
      if (steps.next().done === true) {
        this.#cleaning = undefined;
        this.#isWanted = true;
        counters.pageCleanings += 1;
      }
      if (pacer.spent || state.changedBytes >= state.changedBytesMax) return;
    }
  }

  #sweep(): Promise<void> {
    return this.#setup.pages.sweep((file) => this.#setup.state.needs(file));
  }

  /** Without a conversion, nothing needs a root, and a flush serves every request. */
  #flush(): Promise<void> {
    this.#hasLoosePages = true;
    const write = () => this.#writer.flush();
    return this.#isRootless ? this.#written(write) : this.#serving(write);
  }

  #checkpoint(): Promise<void> {
    const { pages, budget, stateMachine, logger, onDurable } = this.#setup;
    return this.#serving(async () => {
      const mark = budget.mark();
      const hasState = stateMachine.lastApplied > 0;
      if (hasState) await this.#writer.checkpoint();
      if (!pages.isConverted) {
        await pages.convert();
        logger.info("the data directory now has format 2, which older releases cannot open");
      }
      this.#wantsConversion = false;
      this.#hasLoosePages = false;
      if (!hasState) return;
      budget.covered(mark);
      onDurable();
    });
  }

  /** Runs a write that settles the pending requests. */
  async #serving(write: () => Promise<void>): Promise<void> {
    const [callers, wasWanted] = [this.#callers, this.#isWanted];
    this.#callers = undefined;
    this.#isWanted = false;
    try {
      await this.#written(write);
      callers?.resolve();
    } catch (error) {
      this.#isWanted ||= wasWanted;
      const isReplaced = error instanceof CheckpointAbandoned && !this.#isClosed;
      if (callers !== undefined && isReplaced) this.save().then(callers.resolve, callers.reject);
      else callers?.reject(error);
      throw error;
    }
  }

  async #written(write: () => Promise<void>): Promise<void> {
    await write();
    // Admission counts only the bytes of commands, and deleting a range writes far more than those.
    this.#setup.state.disk?.measure?.();
    this.#failure = undefined;
    this.#lackedSpace = false;
    this.#backOff.succeeded();
    this.#mayHaveGarbage = true;
    this.#cleanFor = undefined;
    this.#isCleaningNext = true;
    if (!this.#setup.skipsMaintenance && !this.#isClosed) this.#planCleaning("busy");
  }

  #failed(error: unknown): void {
    const { counters, logger, failed } = this.#setup;
    if (error instanceof CheckpointAbandoned) return;
    if (error instanceof PageFailure || !isEngineError(error)) {
      this.#isClosed = true;
      return failed(error instanceof Error ? error : new Error(String(error)));
    }
    this.#failure = error;
    this.#lackedSpace = error.code === "DISK_FULL" && !this.#fits;
    counters.checkpointsFailed += 1;
    const line = `checkpoint failed, next attempt in ${this.#backOff.failed()} ms at the earliest`;
    logger[error.code === "DISK_FULL" ? "warn" : "error"](`${line}: ${error.message}`, { error });
  }
}

function closing(): EngineError {
  return new EngineError("CLOSED", "checkpoint aborted because the engine is closing");
}
