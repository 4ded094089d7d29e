import type { LogIndex, StateRestoration, StateSnapshot } from "@d-engine/core";
import type {
  CleaningEffort,
  PagedState,
  PageFailure,
  PageFlush,
  PageSource,
} from "@d-engine/core/internal";
import type { KvStore } from "./kv-store.js";
import type { Forest } from "./pages/forest.js";
import type { Pager } from "./pages/pager.js";
import { CheckpointRoot } from "./snapshot/checkpoint-root.js";

/** The state machine whose store is paged. A restore replaces the store. */
export interface PagedMachine {
  store(): KvStore;
  lastApplied(): LogIndex;
  restoreCheckpoint(): StateRestoration;
}

/** Connects a state machine's pages to a driver. @internal */
export class StorePages implements PagedState {
  readonly pager: Pager;
  readonly #machine: PagedMachine;
  #seenActivity = 0;

  constructor(pager: Pager, machine: PagedMachine) {
    this.pager = pager;
    this.#machine = machine;
  }

  onFailure(listener: (error: PageFailure) => void): void {
    this.pager.onFailure = listener;
  }

  /** The current trees, for checks. */
  get forest(): Forest {
    return this.#machine.store().forest;
  }

  get changedBytes(): number {
    return this.#machine.store().forest.changedBytes;
  }

  get changedBytesMax(): number {
    return this.#machine.store().forest.changedBytesMax;
  }

  get freedBytes(): number {
    return this.#machine.store().forest.space.freedBytes;
  }

  get counts(): PagedState["counts"] {
    const { cache, reads } = this.pager;
    let [fileBytes, liveBytes] = [0, 0];
    for (const use of this.#machine.store().forest.space.files.values()) {
      fileBytes += use.bytes;
      liveBytes += Math.min(use.bytes, use.liveBytes);
    }
    return { cachedBytes: cache.bytes, reads, fileBytes, liveBytes };
  }

  attach(source: PageSource): void {
    this.pager.attach(source);
  }

  flush(file: number): PageFlush {
    return this.#machine.store().forest.flush(file);
  }

  checkpoint(file: number): { readonly flush: PageFlush; readonly root: StateSnapshot } {
    const root = new CheckpointRoot(this.#machine.store(), this.#machine.lastApplied());
    return { root, flush: this.flush(file) };
  }

  restore(): StateRestoration {
    return this.#machine.restoreCheckpoint();
  }

  needs(file: number): boolean {
    return this.pager.pins.needs(file);
  }

  tick(): void {
    const { pins, frames, reads } = this.pager;
    pins.tick();
    const activity = this.#machine.lastApplied() + reads;
    if (activity === this.#seenActivity) frames.shrink();
    this.#seenActivity = activity;
  }

  clean(effort: CleaningEffort, bytesMax: number): Iterator<void> | undefined {
    return this.#machine.store().forest.clean(effort, bytesMax);
  }

  scrub(): Iterator<void> {
    return this.#machine.store().forest.scrub();
  }
}
