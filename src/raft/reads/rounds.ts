/** How many rounds are remembered. Responses to older rounds count only for replication. */
const roundsKeptMax = 256;

/**
 * The leader's heartbeat rounds within one term. A round's time is read before its first message is
 * sent, so leases derived from it err on the safe side.
 */
export class Rounds {
  #current = 0;
  #sentMs: number[] = [];

  /** The latest round; initially 0. */
  get current(): number {
    return this.#current;
  }

  begin(nowMs: number): number {
    this.#sentMs.push(nowMs);
    if (this.#sentMs.length > roundsKeptMax) this.#sentMs.shift();
    return ++this.#current;
  }

  /** When `round` started, or `undefined` if it never started or has been forgotten. */
  sentMs(round: number): number | undefined {
    return this.#sentMs[round - (this.#current - this.#sentMs.length) - 1];
  }
}
