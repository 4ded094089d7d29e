import type { LogIndex } from "../../base/ids.ts";
import type {
  CleaningEffort,
  CleaningPass,
  PagedState,
  PageFailure,
  PageFlush,
  PageSource,
} from "../../raft/ports/page-store.ts";
import type { StateRestoration, StateSnapshot } from "../../raft/ports/state-machine.ts";
import type { KvStore } from "./kv-store.ts";
import type { Forest } from "./pages/forest.ts";
import type { Pager } from "./pages/pager.ts";
import { CheckpointRoot } from "./snapshot/checkpoint-root.ts";

/** The state machine whose store is paged. A restore replaces the store. */
export interface PagedMachine {
  store(): KvStore;
  lastApplied(): LogIndex;
  disk(): PagedState["disk"];
  restoreCheckpoint(): StateRestoration;
  reclaim(): boolean;
}

/** The store as it was when a pass of cleaning began. */
interface PassStart {
  readonly effort: CleaningEffort;
  readonly index: LogIndex;
  /** The number of events held. Compacted ones are dropped without a new entry. */
  readonly events: number;
  readonly garbage: number;
}

/** Connects a state machine's pages to a driver. @internal */
export class StorePages implements PagedState {
  readonly pager: Pager;
  readonly #machine: PagedMachine;
  #seenActivity = 0;
  #lastPass: PassStart | undefined;

  constructor(pager: Pager, machine: PagedMachine) {
    this.pager = pager;
    this.#machine = machine;
  }

  onFailure(listener: (error: PageFailure) => void): void {
    this.pager.onFailure = listener;
  }

  get damage(): NonNullable<PagedState["damage"]> {
    return this.pager.damage;
  }

  /** The current trees. */
  get forest(): Forest {
    return this.#machine.store().forest;
  }

  get changedBytes(): number {
    return this.forest.changedBytes;
  }

  get changedBytesMax(): number {
    return this.pager.changedBytesMax(
      this.#machine.disk()?.headroomBytes ?? Number.POSITIVE_INFINITY,
    );
  }

  get freedBytes(): number {
    return this.forest.space.freedBytes;
  }

  get disk(): PagedState["disk"] {
    return this.#machine.disk();
  }

  get counts(): PagedState["counts"] {
    const { cache, reads } = this.pager;
    let [fileBytes, liveBytes] = [0, 0];
    for (const use of this.forest.space.files.values()) {
      fileBytes += use.bytes;
      liveBytes += Math.min(use.bytes, use.liveBytes);
    }
    return { cachedBytes: cache.bytes, reads, fileBytes, liveBytes };
  }

  attach(source: PageSource): void {
    this.pager.attach(source);
  }

  flush(file: number): PageFlush {
    return this.forest.flush(file);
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
    const { pins, frames, blocks, reads } = this.pager;
    pins.tick();
    const activity = this.#machine.lastApplied() + reads;
    if (activity === this.#seenActivity) {
      frames.shrink();
      blocks.shrink();
    }
    this.#seenActivity = activity;
  }

  reclaim(): boolean {
    return this.#machine.reclaim();
  }

  clean(effort: CleaningEffort, bytesMax: number): CleaningPass | undefined {
    const { fileBytes, liveBytes } = this.counts;
    const garbage = fileBytes - liveBytes + this.freedBytes;
    const [index, events] = [this.#machine.lastApplied(), this.forest.trees.events.size];
    const last = this.#lastPass;
    const isSame = last?.effort === effort && last.index === index && last.events === events;
    // A pass replaces branches in other files. With very long keys, that can waste as much as it
    // frees, and an idle store would be cleaned forever.
    if (isSame && garbage >= last.garbage) return undefined;
    const steps = this.forest.clean(effort, bytesMax);
    if (steps !== undefined) this.#lastPass = { effort, index, events, garbage };
    return steps;
  }

  scrub(): Iterator<void> {
    return this.forest.scrub();
  }
}
