import { AbstractKvClient } from "@d-engine/client/internal";
import { EngineError, isEngineError } from "@d-engine/core";

/**
 * Ends the leases of an engine's clients as soon as the engine fails. Otherwise their holders would
 * believe in their locks until the time to live is over.
 */
export class EngineFailure {
  readonly #listeners = new Set<(reason: EngineError) => void>();
  #reason: EngineError | undefined;

  /** The error with which calls are refused since the failure. */
  get reason(): EngineError | undefined {
    return this.#reason;
  }

  /** Makes the leases of `client` end with the engine, and returns the client. */
  bind<Client extends AbstractKvClient>(client: Client): Client {
    AbstractKvClient.endLeasesWith(client, this);
    return client;
  }

  onFailure(listener: (reason: EngineError) => void): () => void {
    if (this.#reason !== undefined) listener(this.#reason);
    else this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Takes what `closed` resolves to: nothing happens for an engine that was merely closed. */
  report(cause: Error | undefined): void {
    if (cause === undefined || this.#reason !== undefined) return;
    this.#reason = isEngineError(cause, "DATA_DIR_LOST")
      ? cause
      : new EngineError("CLOSED", `the engine has stopped: ${cause.message}`, { cause });
    for (const listener of [...this.#listeners]) listener(this.#reason);
  }
}
