/** A connection is stale after failing for this long, which is longer than any election takes. */
const staleAfterMs = 10_000;
/** Retries are more frequent than this, so a longer gap means the node served requests. */
const gapMaxMs = 5_000;

/**
 * Detects a connection whose node has not served requests for a long time. The address may belong
 * to a load balancer, in which case only a new connection can reach another node.
 */
export class StaleConnectionDetector {
  #sinceMs = Number.NEGATIVE_INFINITY;
  #lastMs = Number.NEGATIVE_INFINITY;

  get isStale(): boolean {
    return this.#lastMs > this.#sinceMs + staleAfterMs;
  }

  /** Records that the node failed to serve a call or watch. */
  unserved(nowMs: number): void {
    if (nowMs - this.#lastMs > gapMaxMs) this.#sinceMs = nowMs;
    this.#lastMs = nowMs;
  }

  /** Records that the connection was replaced. */
  reset(): void {
    this.#sinceMs = this.#lastMs;
  }
}
