import { EngineError, isEngineError } from "../../../../base/errors.ts";

export interface WatchQuotaSetup {
  readonly watchesPerConnectionMax: number;
  readonly metrics: { watchesRefused: number };
  /** Called for each watch over the limit of its connection or of the node. @internal */
  readonly onRefused?: (refusal: EngineError, connection: string) => void;
}

/** Counts the watches of each connection, across all its streams. */
export class WatchQuota {
  readonly #setup: WatchQuotaSetup;
  readonly #open = new Map<string, number>();

  constructor(setup: WatchQuotaSetup) {
    this.#setup = setup;
  }

  /**
   * Opens a watch, which counts against the connection's quota until `leave` is called.
   *
   * @throws EngineError `RATE_LIMITED` at `watchesPerConnectionMax`, or any error from `make`
   */
  open<Watch>(connection: string, make: () => Watch): Watch {
    try {
      return this.#admit(connection, make);
    } catch (error) {
      if (isEngineError(error, "RATE_LIMITED")) this.#setup.onRefused?.(error, connection);
      throw error;
    }
  }

  #admit<Watch>(connection: string, make: () => Watch): Watch {
    const { watchesPerConnectionMax, metrics } = this.#setup;
    const count = this.#open.get(connection) ?? 0;
    if (count >= watchesPerConnectionMax) {
      metrics.watchesRefused += 1;
      const message =
        `${watchesPerConnectionMax} watches are open on this connection ` +
        "(watchesPerConnectionMax); close some, or watch a range";
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
    }
    const watch = make();
    this.#open.set(connection, count + 1);
    return watch;
  }

  leave(connection: string): void {
    const left = (this.#open.get(connection) ?? 1) - 1;
    if (left === 0) this.#open.delete(connection);
    else this.#open.set(connection, left);
  }
}
