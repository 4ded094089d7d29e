import { isEngineError } from "../../base/errors.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { ClientGate } from "../../coordination/promised/start-gate.ts";
import { checkClose } from "../api/argument-checks.ts";
import type { Worker, WorkerStats } from "../api/worker-types.ts";

/** A worker that was created before its client exists. It starts the real one in its turn. */
export class EarlyWorker implements Worker {
  readonly closed: Promise<unknown>;
  readonly #leave: () => void;
  readonly #closed = Promise.withResolvers<unknown>();
  #real: Worker | undefined;

  constructor(
    gate: ClientGate,
    start: (client: EngineClient) => Worker,
    report: (error: unknown) => void,
  ) {
    this.closed = this.#closed.promise;
    this.#leave = gate.enqueue(
      (client) => {
        this.#real = start(client);
        this.#closed.resolve(this.#real.closed);
      },
      (error) => {
        // The program has closed the engine as soon as it had started.
        if (!isEngineError(error, "CLOSED")) report(error);
        this.#closed.resolve(error);
      },
    );
  }

  get stats(): WorkerStats {
    return this.#real?.stats ?? { claimed: 0, lostClaims: 0, completed: 0, failed: 0 };
  }

  async close(options?: { readonly timeoutMs?: number }): Promise<void> {
    if (this.#real !== undefined) return await this.#real.close(options);
    checkClose(options);
    this.#leave();
    this.#closed.resolve(undefined);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
