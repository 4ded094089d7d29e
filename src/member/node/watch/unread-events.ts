import type { Clock } from "../../../base/ports/clock.ts";
import type { SharedEventBatch } from "./shared-event-batch.ts";

export interface UnreadEventsSetup {
  readonly clock: Clock;
  /** Keeps the store's current files until the returned function is called. */
  readonly holdFiles: (() => () => void) | undefined;
  /** Whether any watch has yet to filter a large revision. */
  readonly isFiltering: () => boolean;
}

/** How long a large revision is shared, which limits how long a stalled reader keeps files. */
const sharedMs = 5_000;

/**
 * Tracks the unread events of all watches on a node, counting a shared revision once.
 *
 * A large revision reads a value only when a watch's filter selects it, and from the file that had
 * the value at first. It therefore holds the store's files for as long as a watch may filter it.
 */
export class UnreadEvents {
  bytes = 0;
  readonly #setup: UnreadEventsSetup;
  readonly #large = new Map<number, SharedEventBatch>();
  /** Releases the files and the timer of each shared large revision. */
  readonly #releases = new Map<SharedEventBatch, () => void>();

  constructor(setup: UnreadEventsSetup) {
    this.#setup = setup;
  }

  /** Returns a recent large revision that some watch holds, so that a lagging watch can reuse it. */
  large(revision: number): SharedEventBatch | undefined {
    return this.#large.size === 0 ? undefined : this.#large.get(revision);
  }

  hold(revision: SharedEventBatch): void {
    revision.holders += 1;
    if (revision.holders > 1) return;
    this.bytes += revision.bytes;
    if (revision.isLarge) this.#share(revision);
  }

  release(revision: SharedEventBatch): void {
    revision.holders -= 1;
    if (revision.holders > 0) return;
    this.bytes -= revision.bytes;
    if (revision.isLarge) this.#unshare(revision);
  }

  /** Releases all files and timers. Call it once every watch has ended. */
  close(): void {
    for (const revision of [...this.#releases.keys()]) this.#unshare(revision);
  }

  #share(revision: SharedEventBatch): void {
    const { clock, holdFiles, isFiltering } = this.#setup;
    const releaseFiles = holdFiles?.();
    const expire = (): void => {
      if (isFiltering()) timer = clock.setTimer(sharedMs, expire);
      else {
        this.#unshare(revision);
        revision.dropSource();
      }
    };
    let timer = clock.setTimer(sharedMs, expire);
    this.#large.set(revision.revision, revision);
    this.#releases.set(revision, () => {
      timer.cancel();
      releaseFiles?.();
    });
  }

  #unshare(revision: SharedEventBatch): void {
    if (this.large(revision.revision) === revision) this.#large.delete(revision.revision);
    this.#releases.get(revision)?.();
    this.#releases.delete(revision);
  }
}
