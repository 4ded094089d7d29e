import { EngineError, isEngineError } from "../../base/errors.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";

/**
 * Ends the leases of an engine's clients as soon as the engine fails. Otherwise lock holders would
 * assume they still hold their locks until the TTL expires.
 */
export class EngineFailure {
  readonly #listeners = new Set<(reason: EngineError) => void>();
  #reason: EngineError | undefined;

  /** The error that calls reject with once the engine has failed. */
  get reason(): EngineError | undefined {
    return this.#reason;
  }

  /** Ties the leases of `client` to the engine's lifetime and returns the client. */
  bind<Client extends AbstractKvClient>(client: Client): Client {
    AbstractKvClient.endLeasesWith(client, this);
    return client;
  }

  onFailure(listener: (reason: EngineError) => void): () => void {
    if (this.#reason !== undefined) listener(this.#reason);
    else this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Call with the value that `closed` resolves to. A normal close is ignored. */
  report(cause: Error | undefined): void {
    if (cause === undefined || this.#reason !== undefined) return;
    this.#reason = isEngineError(cause, "DATA_DIR_LOST")
      ? cause
      : new EngineError("CLOSED", `the engine has stopped: ${cause.message}`, { cause });
    for (const listener of [...this.#listeners]) listener(this.#reason);
  }
}
