import type { Acknowledged } from "../clients/write-load.ts";

/** Measures the longest outage seen by any of several continuously writing clients. */
export class ServiceGaps {
  /** The time of each client's last acknowledgment. */
  readonly #lastMs: number[];
  #longestMs = 0;
  /** Clients that have not yet completed a write issued after `#endMs`. */
  readonly #missed = new Set<number>();
  #endMs = 0;
  #allServed: () => void = () => undefined;

  /** Clients are numbered from 0. */
  constructor(clients: number) {
    this.#lastMs = new Array<number>(clients).fill(performance.now());
  }

  /** Records an acknowledged write. */
  acknowledged(client: number, { calledMs, returnedMs }: Acknowledged): void {
    this.#longestMs = Math.max(this.#longestMs, returnedMs - this.#lastMs[client]!);
    this.#lastMs[client] = returnedMs;
    if (calledMs < this.#endMs || !this.#missed.delete(client)) return;
    if (this.#missed.size === 0) this.#allServed();
  }

  /** Discards the measurements so far. */
  reset(): void {
    this.#lastMs.fill(performance.now());
    this.#longestMs = 0;
  }

  /**
   * Returns the longest outage, in milliseconds, from the start of `work` until every client
   * completes a write issued after it. Rejects if that takes more than `withinMs`.
   */
  async during(work: () => Promise<void>, withinMs: number): Promise<number> {
    this.#longestMs = 0;
    await work();
    this.#endMs = performance.now();
    for (const client of this.#lastMs.keys()) this.#missed.add(client);
    await new Promise<void>((served, reject) => {
      this.#allServed = served;
      const problem = `a client had no successful write within ${withinMs} ms`;
      setTimeout(() => reject(new Error(problem)), withinMs).unref();
    });
    return Math.round(this.#longestMs);
  }
}
