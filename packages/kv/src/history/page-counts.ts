import type { KeyRange } from "../prefix-range.js";

/**
 * Caches how many keys a range had at a past revision. A client paging through a past revision next
 * asks for the rest of its range, whose count follows from the previous page. Past revisions never
 * change, so entries never go stale.
 */
export class PageCounts {
  readonly #counts = new Map<string, number>();

  add(revision: number, range: KeyRange, count: number): void {
    const [oldest] = this.#counts.keys();
    if (this.#counts.size === countsMax && oldest !== undefined) this.#counts.delete(oldest);
    this.#counts.set(nameOf(revision, range), count);
  }

  find(revision: number, range: KeyRange): number | undefined {
    return this.#counts.get(nameOf(revision, range));
  }
}

/**
 * Number of concurrent paging clients supported. Beyond it, the oldest entry is evicted and
 * recounted if needed.
 */
const countsMax = 256;

function nameOf(revision: number, { from, to }: KeyRange): string {
  return `${revision} ${from.length} ${from}${to}`;
}
