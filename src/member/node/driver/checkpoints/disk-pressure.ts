import type { Clock } from "../../../../base/ports/clock.ts";
import type { CleaningPass, PagedState, PageStore } from "../../../../raft/ports/page-store.ts";

export interface DiskPressureSetup {
  readonly state: Pick<PagedState, "disk" | "changedBytes" | "freedBytes" | "counts">;
  readonly pages: Pick<PageStore, "isConverted" | "bytes" | "unusedBytes" | "freeBytes">;
  readonly budget: { readonly logBytes: number };
  readonly clock: Clock;
}

/** Sizes, as shares of the disk's reserve. A checkpoint usually takes at most a fifth of it. */
const shares = {
  /** The least space that is worth a checkpoint or a pass of cleaning. */
  gain: 1 / 80,
  /** With less free space, the next checkpoint could leave too little to clean a file. */
  tight: 4 / 5,
  /** With less free space, it pays to wait for this much in unused files. */
  scarce: 2 / 5,
  unused: 1 / 10,
};
/** Views keep unused files for five seconds. A download may keep them for much longer. */
const unusedWaitMs = 6_000;

/**
 * Decides what a checkpointer does about a full disk (rule: disk-reserve). Deletes take space before
 * they free any, and cleaning needs space too, so the garbage must never use up the whole reserve.
 */
export class DiskPressure {
  readonly #setup: DiskPressureSetup;
  #isFull = false;
  #freeBytes = 0;
  /** The size of all page files when the free space was measured. */
  #pagesBytes = 0;
  /** The size of the files that only views still need. */
  #unusedBytes = 0;
  #unusedChangedMs = 0;
  /** The dead bytes in the files that the state needs. */
  #garbageBytes = 0;

  constructor(setup: DiskPressureSetup) {
    this.#setup = setup;
  }

  /** Call it periodically, and whenever files have changed. It costs nothing unless the disk is full. */
  measure(): void {
    const { state, pages, clock } = this.#setup;
    this.#isFull = state.disk?.isFull === true && pages.isConverted;
    if (!this.#isFull) return;
    const { fileBytes, liveBytes } = state.counts;
    const { unusedBytes = pages.bytes - fileBytes } = pages;
    if (unusedBytes !== this.#unusedBytes) this.#unusedChangedMs = clock.nowMs();
    this.#unusedBytes = unusedBytes;
    this.#freeBytes = pages.freeBytes() ?? Number.POSITIVE_INFINITY;
    this.#pagesBytes = pages.bytes;
    this.#garbageBytes = fileBytes - liveBytes;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Whether a checkpoint fits, and would let go of enough stored pages or log. */
  get wantsCheckpoint(): boolean {
    const { state, budget } = this.#setup;
    if (!this.#isFull || state.changedBytes >= this.#freeBytes) return false;
    return state.freedBytes + budget.logBytes >= this.#bytes("gain");
  }

  /** The live bytes that a pass of cleaning may rewrite, or 0 if there is nothing to gain. */
  get cleaningBytes(): number {
    return this.#garbageBytes < this.#bytes("gain") ? 0 : this.#rewritableBytes;
  }

  get #rewritableBytes(): number {
    const { state, pages } = this.#setup;
    const freeBytes = this.#freeBytes - (pages.bytes - this.#pagesBytes);
    // The rest is for the log, and for the pages that refer to the rewritten ones.
    return Math.max(0, ((freeBytes - state.changedBytes) * 3) / 4);
  }

  /**
   * Whether applying would take space that a pass of cleaning needs. A pass may free nothing before
   * its end, so one that does not fit can leave the disk full permanently.
   */
  hasNoSpaceBeside(pass: CleaningPass | undefined): boolean {
    return this.#isFull && (pass?.bytesLeft?.() ?? 0) > this.#rewritableBytes;
  }

  /** Whether cleaning must go before applying, which makes garbage faster than cleaning removes it. */
  get isTight(): boolean {
    return this.#isFull && this.#freeBytes + this.#unusedBytes < this.#bytes("tight");
  }

  /** Whether applying must wait for the space of files that are about to be deleted. */
  get awaitsUnusedFiles(): boolean {
    const { state, clock } = this.#setup;
    return (
      this.#isFull &&
      this.#unusedBytes >= this.#bytes("unused") &&
      this.#freeBytes - state.changedBytes < this.#bytes("scarce") &&
      clock.nowMs() - this.#unusedChangedMs < unusedWaitMs
    );
  }

  #bytes(share: keyof typeof shares): number {
    return shares[share] * (this.#setup.state.disk?.reserveBytes ?? 0);
  }
}
