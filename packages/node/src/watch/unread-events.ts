import type { SharedEventBatch } from "./shared-event-batch.js";

/** What the watches of a node have unread. Of a revision that many of them hold the bytes count once. */
export class UnreadEvents {
  bytes = 0;
  readonly #large = new Map<number, SharedEventBatch>();

  /** A large revision that somebody has unread: whoever comes back for it need not look for it again. */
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
