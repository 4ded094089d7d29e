export interface TokenBucketOptions {
  /** The refill rate. `Infinity` disables the limit. */
  readonly perSecond: number;
  /** The largest burst. */
  readonly capacity: number;
  /** @defaultValue `capacity` */
  readonly initial?: number;
}

/** A rate limiter. Every method takes the monotonic time, so it needs no clock. */
export class TokenBucket {
  readonly capacity: number;
  readonly #perSecond: number;
  #tokens: number;
  #refilledMs: number;

  constructor({ perSecond, capacity, initial = capacity }: TokenBucketOptions, nowMs: number) {
    this.capacity = capacity;
    this.#perSecond = perSecond;
    this.#tokens = initial;
    this.#refilledMs = nowMs;
  }

  /** Takes tokens, going into debt if needed. Returns the milliseconds until the debt is repaid. */
  take(count: number, nowMs: number): number {
    this.#refill(nowMs);
    this.#tokens -= count;
    return this.#tokens >= 0 ? 0 : (-this.#tokens / this.#perSecond) * 1_000;
  }

  /** Takes tokens only if enough are available. */
  tryTake(count: number, nowMs: number): boolean {
    this.#refill(nowMs);
    if (this.#tokens < count) return false;
    this.#tokens -= count;
    return true;
  }

  /** Adds tokens, up to the capacity. */
  add(count: number): void {
    this.#tokens = Math.min(this.#tokens + count, this.capacity);
  }

  #refill(nowMs: number): void {
    if (this.#perSecond === Number.POSITIVE_INFINITY) this.#tokens = Number.POSITIVE_INFINITY;
    else this.add(((nowMs - this.#refilledMs) / 1_000) * this.#perSecond);
    this.#refilledMs = nowMs;
  }
}
