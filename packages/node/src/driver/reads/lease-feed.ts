/** Called with the time until which the lease holds; minus infinity: not at all. */
export type LeaseListener = (untilMs: number) => void;

/**
 * Until when a node may answer lease reads (`RaftNode.leaseUntilMs`), for who answers them in another
 * thread. Told after each step of the core, before anybody can hear of what the step has changed,
 * and a last time when the node ends.
 */
export class LeaseFeed {
  readonly #listeners = new Set<LeaseListener>();

  /** The returned function ends it. */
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
    // It costs a look at all voters, which is for nothing most of the time.
    if (this.isFollowed) this.#tell(node.leaseUntilMs);
  }

  ended(): void {
    this.#tell(Number.NEGATIVE_INFINITY);
  }

  #tell(untilMs: number): void {
    for (const listener of this.#listeners) listener(untilMs);
  }
}
