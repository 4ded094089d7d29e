import type { LogIndex } from "../../../../base/ids.ts";
import { sleep } from "../../../../base/timing/sleep.ts";
import { PageFailure } from "../../../../raft/ports/page-store.ts";
import type { SnapshotStore } from "../../../../raft/ports/snapshot-store.ts";
import type { ResolvedDriverOptions } from "../options.ts";
import { Pacer } from "../snapshots/pacer.ts";
import { Checkpointer, type CheckpointerSetup } from "./checkpointer.ts";
import { PageScrubber } from "./page-scrubber.ts";

export interface CheckpointsSetup extends CheckpointerSetup {
  readonly snapshots: SnapshotStore;
  readonly options: ResolvedDriverOptions;
}

/** How long a snapshot stays after its last use, for an interrupted transfer or another member. */
const snapshotKeptMs = 60_000;
/** An operator's compaction waits this long for views to give up their files. */
const viewsWaitMs = 6_000;
const pollMs = 100;
/** Bounds a compaction under load. A pass rewrites up to an eighth of the store. */
const passesMax = 16;

/**
 * Everything that a node with page files does in the background: checkpoints, the conversion of its
 * directory, the scrub, and the removal of snapshots. Such a node has a snapshot file only from
 * the leader or for an operator, and does not need it once a checkpoint is as new.
 */
export class Checkpoints {
  readonly checkpointer: Checkpointer;
  readonly #setup: CheckpointsSetup;
  readonly #scrubber: PageScrubber;
  readonly #foundSnapshots: boolean;
  #snapshotUsedMs: number;
  /** Removes snapshots. */
  #chore: Promise<void> | undefined;
  #isClosed = false;

  constructor(setup: CheckpointsSetup) {
    const { pages, snapshots, clock, options } = setup;
    this.#setup = setup;
    this.checkpointer = new Checkpointer(setup);
    this.#scrubber = new PageScrubber({ ...setup, intervalMs: options.verifyIntervalMs });
    this.#foundSnapshots = snapshots.newest !== undefined;
    // A snapshot that the state was loaded from has served its purpose.
    const wasLoaded = pages.newest === undefined || this.#isAhead(snapshots);
    this.#snapshotUsedMs = wasLoaded ? Number.NEGATIVE_INFINITY : clock.nowMs();
  }

  /** Whether checkpoints have replaced snapshots as the state that a start loads. */
  get isInEffect(): boolean {
    return this.#setup.pages.isConverted;
  }

  get index(): LogIndex {
    return this.#setup.pages.newest?.index ?? (0 as LogIndex);
  }

  /** The last index of a snapshot that a member may still ask for. */
  get snapshotInUse(): LogIndex | undefined {
    const { snapshots, clock } = this.#setup;
    const isRecent = clock.nowMs() - this.#snapshotUsedMs < snapshotKeptMs;
    return isRecent ? snapshots.newest?.lastIncluded.index : undefined;
  }

  /** Keeps the snapshots for a while longer. */
  snapshotUsed(): void {
    this.#snapshotUsedMs = this.#setup.clock.nowMs();
  }

  /** Call it about twice a second. */
  tick(): void {
    const { pages, skipsMaintenance } = this.#setup;
    if (this.#isClosed) return;
    this.checkpointer.tick();
    if (skipsMaintenance) return;
    if (!pages.isConverted) return this.checkpointer.convert();
    this.removeSnapshots();
    try {
      if (pages.newest !== undefined) this.#scrubber.tick();
    } catch (error) {
      // The state has reported it, and the node is stopping.
      if (!(error instanceof PageFailure)) throw error;
    }
  }

  /** Removes the snapshots that are no longer in use, unless the user has asked to keep some. */
  removeSnapshots(): void {
    const { snapshots, options, skipsMaintenance } = this.#setup;
    if (this.#isClosed || skipsMaintenance || snapshots.newest === undefined) return;
    if (this.snapshotInUse !== undefined) return;
    // A repair could use them.
    if (this.#setup.state.damage?.count) return;
    if (this.#isAhead(snapshots)) return this.checkpointer.request();
    if (this.#chore !== undefined || options.unset?.includes("snapshotsKept") === false) return;
    this.#startChore(snapshots.removeUpTo?.(this.index));
  }

  installed(): void {
    this.checkpointer.installed();
    this.#scrubber.reset();
    this.#snapshotUsedMs = Number.NEGATIVE_INFINITY;
  }

  /** Shrinks the files to about the size of the state, for an operator. */
  async compact(): Promise<void> {
    const { snapshots, pages, state, clock } = this.#setup;
    // Ticks would drop a compacted history only gradually, and until then its pages count as live.
    const pacer = new Pacer(clock);
    while (!this.#isClosed && state.reclaim?.()) await pacer.turn();
    await this.checkpointer.save();
    // A repair of damaged pages could use the snapshots and the log.
    await this.#scrubber.verify();
    if (!this.#isClosed) await snapshots.removeUpTo?.(this.index);
    for (let pass = 0; pass < passesMax && (await this.checkpointer.compact()); pass++);
    for (let ms = 0; ms < viewsWaitMs && !this.#isClosed; ms += pollMs) {
      await this.checkpointer.sweep();
      if ((pages.unusedBytes ?? pages.bytes - state.counts.fileBytes) <= 0) return;
      await sleep(clock, pollMs);
    }
  }

  async close(isClean: boolean): Promise<void> {
    this.#isClosed = true;
    this.#scrubber.reset();
    await this.#chore;
    await this.checkpointer.close(isClean);
    // A temporary host keeps the snapshots that it found, but must not leave a copy with each backup.
    const { snapshots, skipsMaintenance } = this.#setup;
    if (!isClean || !skipsMaintenance || this.#foundSnapshots || !this.isInEffect) return;
    this.#startChore(snapshots.removeUpTo?.(this.index));
    await this.#chore;
  }

  #isAhead({ newest }: SnapshotStore): boolean {
    return (newest?.lastIncluded.index ?? 0) > this.index;
  }

  #startChore(chore: Promise<void> | undefined): void {
    if (chore === undefined) return;
    this.#chore = chore
      .catch((error: unknown) => {
        // A later tick tries again.
        this.#setup.logger.warn(`maintaining the data directory failed: ${String(error)}`, {
          error,
        });
      })
      .finally(() => {
        this.#chore = undefined;
      });
  }
}
