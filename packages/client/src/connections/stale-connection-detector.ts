/** No election takes this long. */
const patienceMs = 10_000;
/** Calls and watches are tried again sooner, so a longer gap means that the node has served in between. */
const gapMaxMs = 5_000;

/**
 * Notices a connection whose node has been of no use for long. Its address may be the name of a load balancer, and
 * then only a new connection leads to another node.
 */
export class StaleConnectionDetector {
  #sinceMs = Number.NEGATIVE_INFINITY;
  #lastMs = Number.NEGATIVE_INFINITY;

  get isReached(): boolean {
    return this.#lastMs > this.#sinceMs + patienceMs;
  }

  /** The node has not served a call or a watch. */
  unserved(nowMs: number): void {
    if (nowMs - this.#lastMs > gapMaxMs) this.#sinceMs = nowMs;
    this.#lastMs = nowMs;
  }

  /** There is a new connection. */
  left(): void {
    this.#sinceMs = this.#lastMs;
  }
}
