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

  msFor(perMs: number): number {
    return Math.ceil(Math.max(this.#ms, Math.min(ofPeriod.msMax, perMs * ofPeriod.fraction)));
  }

  /** Adapts to the time that a claim took, at most doubling, since one stall says little. */
  onClaimed(tookMs: number, perMs: number): void {
    const wantedMs = Math.max(msMin, 3 * tookMs, 0.8 * this.#ms);
    this.#ms = Math.min(wantedMs, 2 * this.msFor(perMs));
  }
}
