import { connect, type EngineClient } from "../../../../src/client/index.ts";

/**
 * A well-behaved client that writes and reads back until stopped, while other clients misbehave.
 */
export class GoodClient {
  readonly #client: EngineClient & AsyncDisposable;
  readonly #done: Promise<void>;
  #stopped = false;
  #rounds = 0;

  private constructor(client: EngineClient & AsyncDisposable) {
    this.#client = client;
    this.#done = this.#work();
    // `stop` reports the failure.
    this.#done.catch(() => undefined);
  }

  static async start(addresses: readonly string[], timeoutMs = 5_000): Promise<GoodClient> {
    return new GoodClient(await connect([...addresses], { timeoutMs }));
  }

  /** The number of completed write-and-read rounds. */
  get rounds(): number {
    return this.#rounds;
  }

  /** Resolves after a few more successful rounds. Rejects if one fails. */
  async servedAgain(): Promise<void> {
    const wanted = this.#rounds + 3;
    while (this.#rounds < wanted) {
      await Promise.race([this.#done, new Promise((resolve) => setImmediate(resolve))]);
      if (this.#stopped) throw new Error("the client was stopped");
    }
  }

  /** Stops the client, and rejects if any round failed. */
  async stop(): Promise<void> {
    this.#stopped = true;
    try {
      await this.#done;
    } finally {
      await this.#client[Symbol.asyncDispose]();
    }
  }

  async #work(): Promise<void> {
    while (!this.#stopped) {
      const value = String(this.#rounds);
      await this.#client.put("good", value);
      const read = await this.#client.getString("good");
      if (read !== value) throw new Error(`wrote ${value}, read ${read}`);
      this.#rounds += 1;
    }
  }
}
