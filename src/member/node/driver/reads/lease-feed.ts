/** Called with the lease's expiry time, or minus infinity if there is no lease. */
export type LeaseListener = (untilMs: number) => void;

/**
 * Publishes `RaftNode.leaseUntilMs` to threads that serve lease reads. Listeners are called after
 * each step of the core, before the step's effects are visible, and once more when the node stops.
 */
export class LeaseFeed {
  readonly #listeners = new Set<LeaseListener>();

  /** Returns an unsubscribe function. */
  subscribe(listener: LeaseListener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  get isFollowed(): boolean {
    return this.#listeners.size > 0;
  }

  stepped(node: { readonly leaseUntilMs: number }): void {
    // Computing the lease scans all voters, so skip it when there is no listener.
    if (this.#listeners.size > 0) this.#notify(node.leaseUntilMs);
  }

  ended(): void {
    this.#notify(Number.NEGATIVE_INFINITY);
  }

  #notify(untilMs: number): void {
    for (const listener of this.#listeners) listener(untilMs);
  }
}
