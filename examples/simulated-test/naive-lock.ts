import { type EngineClient, isEngineError } from "d-engine/client";

/** The lock's clock, which a test can replace with virtual time. */
export interface Sleeper {
  sleep(durationMs: number): Promise<void>;
}

/**
 * A first attempt at a lock. It passes every test without faults, but it has a bug: see
 * lock.test.ts.
 */
export class NaiveLock {
  readonly #client: EngineClient;
  readonly #clock: Sleeper;
  readonly #me: string;

  constructor(client: EngineClient, clock: Sleeper, me: string) {
    this.#client = client;
    this.#clock = clock;
    this.#me = me;
  }

  async acquire(): Promise<void> {
    for (;;) {
      try {
        if (await this.#client.compareAndSwap("lock", undefined, this.#me)) return;
        // A swap whose response was lost may still have succeeded.
        if ((await this.#client.getString("lock")) === this.#me) return;
      } catch (error) {
        if (!isEngineError(error)) throw error;
      }
      await this.#clock.sleep(100);
    }
  }

  async release(): Promise<void> {
    for (;;) {
      try {
        await this.#client.delete("lock");
        return;
      } catch (error) {
        if (!isEngineError(error)) throw error;
        await this.#clock.sleep(100);
      }
    }
  }
}
