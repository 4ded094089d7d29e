import type { Acknowledged } from "../failover/write-load.js";

/** The longest time for which one of some clients, none of which ever pauses, was without service. */
export class ServiceGaps {
  /** When a write of each client was acknowledged last. */
  readonly #lastMs: number[];
  #longestMs = 0;
  /** Clients that have yet to show that they are served again, by a write that begins after `#endMs`. */
  readonly #missed = new Set<number>();
  #endMs = 0;
  #allServed: () => void = () => undefined;

  /** Clients are numbered from 0. */
  constructor(clients: number) {
    this.#lastMs = new Array<number>(clients).fill(performance.now());
  }

  /** To be called at each acknowledgement. */
  acknowledged(client: number, { calledMs, returnedMs }: Acknowledged): void {
    this.#longestMs = Math.max(this.#longestMs, returnedMs - this.#lastMs[client]!);
    this.#lastMs[client] = returnedMs;
    if (calledMs < this.#endMs || !this.#missed.delete(client)) return;
    if (this.#missed.size === 0) this.#allServed();
  }

  /** What was until now does not count. */
  beginAgain(): void {
    this.#lastMs.fill(performance.now());
    this.#longestMs = 0;
  }

  /**
   * The longest time, in milliseconds, between the start of `work` and the first writes that clients
   * begin after its end. Rejects when one of them is not served within `withinMs`.
   */
  async during(work: () => Promise<void>, withinMs: number): Promise<number> {
    this.#longestMs = 0;
    await work();
    this.#endMs = performance.now();
    for (const client of this.#lastMs.keys()) this.#missed.add(client);
    await new Promise<void>((served, reject) => {
      this.#allServed = served;
      const problem = `a client is not served within ${withinMs} ms`;
      setTimeout(() => reject(new Error(problem)), withinMs).unref();
    });
    return Math.round(this.#longestMs);
  }
}
