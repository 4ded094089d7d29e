import type { SharedEventBatch } from "./shared-event-batch.js";

/** Tracks the unread events of all watches on a node, counting a shared revision once. */
export class UnreadEvents {
  bytes = 0;
  readonly #large = new Map<number, SharedEventBatch>();

  /** Returns a large revision that some watch still holds, so that a lagging watch can reuse it. */
  large(revision: number): SharedEventBatch | undefined {
    return this.#large.size === 0 ? undefined : this.#large.get(revision);
  }

  hold(revision: SharedEventBatch): void {
    revision.holders += 1;
    if (revision.holders > 1) return;
    this.bytes += revision.bytes;
    if (revision.isLarge) this.#large.set(revision.revision, revision);
  }

  release(revision: SharedEventBatch): void {
    revision.holders -= 1;
    if (revision.holders > 0) return;
    this.bytes -= revision.bytes;
    if (this.large(revision.revision) === revision) this.#large.delete(revision.revision);
  }
}
