/** The budget that HTTP/2 servers commonly allow: a burst, and a refill per second. */
const burst = 1_000;
const perSecond = 33;

/**
 * Detects the rapid reset attack (CVE-2023-44487), which opens streams and resets them at once to get around
 * the limit on concurrent streams. Every other stream earns one reset, so a connection is closed only if most
 * of its streams are wasted. Go's etcd client, for example, resets a stream for every watch that it ends.
 */
export class RapidResets {
  #budget = burst;
  #sinceMs = 0;

  /** Counts a stream that has ended in an ordinary way. */
  credit(): void {
    if (this.#budget < burst) this.#budget += 1;
  }

  /** Counts a rapid reset, and returns whether the connection may go on. */
  allow(nowMs: number): boolean {
    this.#budget = Math.min(burst, this.#budget + ((nowMs - this.#sinceMs) * perSecond) / 1_000);
    this.#sinceMs = nowMs;
    this.#budget -= 1;
    return this.#budget >= 0;
  }
}
