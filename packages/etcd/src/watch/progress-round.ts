/** A watch that takes part in a progress request. */
export interface ProgressSource {
  /** The first revision that the watch covers. The client expects no earlier events. */
  readonly startRevision: number;
  requestProgress(): void;
}

/**
 * Finds the revision up to which every watch on a stream has delivered its events. Concurrent
 * progress requests share one response.
 */
export class ProgressRound<Watch extends ProgressSource> {
  readonly #waiting = new Set<Watch>();
  readonly #done: (revision: number) => void;
  /** The revision that every watch must reach, and the lowest revision reported so far. */
  #from = 0;
  #least = Number.POSITIVE_INFINITY;

  constructor(done: (revision: number) => void) {
    this.#done = done;
  }

  /**
   * Requests progress from every watch. As in etcd, there is no response if there are no watches or
   * if any watch starts at a future revision.
   */
  begin(watches: Iterable<Watch>, revision: number): void {
    if (this.#waiting.size > 0) return;
    const all = [...watches];
    if (all.length === 0 || all.some(({ startRevision }) => startRevision > revision)) return;
    this.#from = revision;
    this.#least = Number.POSITIVE_INFINITY;
    for (const watch of all) this.#waiting.add(watch);
    for (const watch of all) watch.requestProgress();
  }

  /** Whether this round is waiting for the watch. */
  has(watch: Watch): boolean {
    return this.#waiting.has(watch);
  }

  /** Records that a watch has delivered all events up to `revision`. */
  told(watch: Watch, revision: number): void {
    if (revision < this.#from || !this.#waiting.delete(watch)) return;
    this.#least = Math.min(this.#least, revision);
    if (this.#waiting.size === 0) this.#done(this.#least);
  }

  /** Removes a watch that has ended. The round completes with the remaining watches, if any. */
  left(watch: Watch): void {
    if (!this.#waiting.delete(watch) || this.#waiting.size > 0) return;
    if (Number.isFinite(this.#least)) this.#done(this.#least);
  }
}
