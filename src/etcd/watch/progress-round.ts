/** A watch that takes part in a progress request. */
export interface ProgressSource {
  /** The start revision that the client asked for, or 0. It expects no earlier progress. */
  readonly requestedStart: number;
  requestProgress(): void;
}

export interface ProgressHost<Watch> {
  watches(): Iterable<Watch>;
  /** Returns the store's current revision. */
  revision(): number;
  /** Sends the stream-wide progress response. */
  report(revision: number): void;
}

/**
 * Finds the revision up to which every watch on a stream has delivered its events. Requests that
 * arrive during a round share the next one, so no response is older than its request.
 */
export class ProgressRound<Watch extends ProgressSource> {
  readonly #waiting = new Set<Watch>();
  readonly #host: ProgressHost<Watch>;
  #isRequestedAgain = false;
  /** The revision that every watch must reach, and the lowest revision reported so far. */
  #from = 0;
  #least = Number.POSITIVE_INFINITY;

  constructor(host: ProgressHost<Watch>) {
    this.#host = host;
  }

  /**
   * Requests progress from every watch. As in etcd, there is no response if there are no watches or
   * if any watch starts at a future revision.
   */
  begin(): void {
    this.#isRequestedAgain = this.#waiting.size > 0;
    if (this.#isRequestedAgain) return;
    const all = [...this.#host.watches()];
    const revision = this.#host.revision();
    if (all.length === 0 || all.some(({ requestedStart }) => requestedStart > revision)) return;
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
    if (!this.#waiting.has(watch)) return;
    // The watch is still replaying the history, which may contain no more events for it.
    if (revision < this.#from) return watch.requestProgress();
    this.#waiting.delete(watch);
    this.#least = Math.min(this.#least, revision);
    if (this.#waiting.size === 0) this.#finish();
  }

  /** Removes a watch that has ended. The round completes with the remaining watches, if any. */
  left(watch: Watch): void {
    if (!this.#waiting.delete(watch) || this.#waiting.size > 0) return;
    this.#finish();
  }

  #finish(): void {
    if (Number.isFinite(this.#least)) this.#host.report(this.#least);
    if (this.#isRequestedAgain) this.begin();
  }
}
