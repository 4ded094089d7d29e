import { type EngineClient, isEngineError } from "d-engine/client";
import type { Sleeper } from "./naive-lock.js";

/** The value of a free lock. A missing key also means free. */
const free = "";

/**
 * Fixes the bug in `NaiveLock`. Each acquisition has a unique name, and a release succeeds only for
 * that name, so retrying it is safe.
 *
 * Do not use this in production: a holder that dies keeps the lock forever.
 */
export class CarefulLock {
  readonly #client: EngineClient;
  readonly #clock: Sleeper;
  readonly #me: string;
  #acquisitions = 0;

  constructor(client: EngineClient, clock: Sleeper, me: string) {
    this.#client = client;
    this.#clock = clock;
    this.#me = me;
  }

  async acquire(): Promise<void> {
    this.#acquisitions += 1;
    const mine = this.#name;
    await this.#retry(async () => {
      const holder = await this.#client.getString("lock");
      if (holder === mine) return true;
      if (holder !== undefined && holder !== free) return false;
      return await this.#client.compareAndSwap("lock", holder, mine);
    });
  }

  async release(): Promise<void> {
    const mine = this.#name;
    await this.#retry(async () => {
      await this.#client.compareAndSwap("lock", mine, free);
      return true;
    });
  }

  get #name(): string {
    return `${this.#me}#${this.#acquisitions}`;
  }

  /** Retries until `attempt` succeeds. An attempt that threw may still have taken effect. */
  async #retry(attempt: () => Promise<boolean>): Promise<void> {
    for (;;) {
      try {
        if (await attempt()) return;
      } catch (error) {
        if (!isEngineError(error)) throw error;
      }
      await this.#clock.sleep(100);
    }
  }
}
