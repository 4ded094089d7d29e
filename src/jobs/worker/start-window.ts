/** The right to start an attempt under a rate limit. Its key is unknown if its request got no response. */
export interface Permit {
  readonly key: string | undefined;
  readonly startByMs: number;
  /** Reports that the job had to wait for something else until `atMs`, as later ones will. */
  onDelayed?(atMs: number): void;
}

/** The permits of the jobs that one request claims under a rate limit. */
export interface Permits {
  /** The start of their names, which end with each job's position in two hex digits. */
  readonly order: string;
  readonly ttlMs: number;
  /** Returns the permit at a position, for a request that the leader has held for `waitedMs`. */
  at(position: number, waitedMs: number): Permit & { readonly key: string };
  /** Reports when the response arrived, less the time that the request was held. */
  onClaimed(atMs: number): void;
}

const firstMs = 25;
const msMin = 2;
/** Under a long `perMs`, a generous window costs little of the rate and saves repeated claims. */
const ofPeriod = { fraction: 0.01, msMax: 1_000 };

/**
 * The time from sending a claim within which a rate-limited job must start. Its permit lasts that much
 * longer than `perMs`, so it still counts for `perMs` after the start. A job that misses the window,
 * perhaps because the handler before it has blocked, is handed back.
 */
export class StartWindow {
  #ms = firstMs;

  permits(prefix: string, order: string, perMs: number, sentMs: number): Permits {
    const windowMs = this.#msFor(perMs);
    return {
      order,
      ttlMs: perMs + windowMs,
      at: (position, waitedMs) => ({
        key: prefix + order + position.toString(16).padStart(2, "0"),
        startByMs: sentMs + waitedMs + windowMs,
        onDelayed: (atMs) => this.#adapt(atMs - waitedMs - sentMs, perMs),
      }),
      onClaimed: (atMs) => this.#adapt(atMs - sentMs, perMs),
    };
  }

  #msFor(perMs: number): number {
    return Math.ceil(Math.max(this.#ms, Math.min(ofPeriod.msMax, perMs * ofPeriod.fraction)));
  }

  /** Adapts to the time that a claim took, at most doubling, since one stall says little. */
  #adapt(tookMs: number, perMs: number): void {
    const wantedMs = Math.max(msMin, 3 * tookMs, 0.8 * this.#ms);
    this.#ms = Math.min(wantedMs, 2 * this.#msFor(perMs));
  }
}
