/** Exponential backoff: the delay starts at `firstMs` and doubles up to `maxMs`. */
export interface BackoffPolicy {
  readonly firstMs: number;
  readonly maxMs: number;
}

/**
 * Returns the delay after `failures` earlier failures in a row. `jitter` in [0, 1) picks a point in
 * the upper half of the delay, so that clients that failed together do not retry together.
 */
export function backoffMs({ firstMs, maxMs }: BackoffPolicy, failures: number, jitter = 1): number {
  return (Math.min(maxMs, firstMs * 2 ** failures) / 2) * (1 + jitter);
}

/** Counts consecutive failures and returns the delay before each retry. */
export class Backoff {
  readonly #policy: BackoffPolicy;
  readonly #random: (() => number) | undefined;
  #failures = 0;

  /** `random` returns numbers in [0, 1). Without it there is no jitter. */
  constructor(policy: BackoffPolicy, random?: () => number) {
    this.#policy = policy;
    this.#random = random;
  }

  get failures(): number {
    return this.#failures;
  }

  /** Records a failure and returns how long to wait. */
  nextMs(): number {
    return backoffMs(this.#policy, this.#failures++, this.#random?.());
  }

  reset(): void {
    this.#failures = 0;
  }
}
