import type { Clock } from "../../base/ports/clock.ts";
import type { HostSource } from "./host-source.ts";

/** If the election cannot identify a host that responds, results wait only once, for this long. */
export const NAMING_MS_MAX = 2_000;

/**
 * A call may reach the next host before the election does. This holds such results back and hurries
 * the election, so that `engine.host` names the process that they came from.
 */
export class NewHost {
  readonly #host: HostSource;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #named: Promise<void> | undefined;
  #release: (() => void) | undefined;
  #hasWaited = false;

  constructor(host: HostSource, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
    host.subscribe(() => {
      this.#release?.();
      this.#hasWaited = false;
    });
  }

  /** Whether results are waiting for the election. */
  get isAwaited(): boolean {
    return this.#named !== undefined;
  }

  /** Reports a result, and returns what it must wait for. */
  responded(): Promise<void> | undefined {
    if (this.#host.isPresent || this.#host.ended || this.#hasWaited) return this.#named;
    this.#hasWaited = true;
    this.#named = new Promise((resolve) => {
      const timer = this.#clock.setTimer(NAMING_MS_MAX, () => this.#release?.());
      this.#release = () => {
        timer.cancel();
        this.#named = undefined;
        resolve();
      };
    });
    for (const listener of [...this.#listeners]) listener();
    return this.#named;
  }

  /** Calls `listener` when a result begins to wait, until the returned function is called. */
  onResponse(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
