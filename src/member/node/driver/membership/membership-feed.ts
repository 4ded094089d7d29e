import type { Clock } from "../../../../base/ports/clock.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";

export type MembershipListener = (configuration: MembershipConfiguration) => void;

interface PendingChange {
  readonly configuration: MembershipConfiguration;
  /** The listeners at publish time. Later subscribers already see this configuration. */
  readonly listeners: readonly MembershipListener[];
}

/**
 * Notifies listeners of each applied membership change, once and in order. Delivery is deferred so
 * that a listener can call back into the node.
 */
export class MembershipFeed {
  readonly #clock: Clock;
  readonly #listeners = new Set<MembershipListener>();
  /** Undelivered changes. There are few, since only one change is in progress at a time. */
  #pending: PendingChange[] = [];
  #ended = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `listener` on every future change. Returns an unsubscribe function. */
  subscribe(listener: MembershipListener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  publish(configuration: MembershipConfiguration): void {
    if (this.#listeners.size === 0 || this.#ended) return;
    this.#pending.push({ configuration, listeners: [...this.#listeners] });
    if (this.#pending.length === 1) this.#clock.defer(() => this.#notify());
  }

  /** Stops all further notifications. */
  end(): void {
    this.#ended = true;
    this.#pending = [];
    this.#listeners.clear();
  }

  #notify(): void {
    const pending = this.#pending;
    this.#pending = [];
    for (const { configuration, listeners } of pending) {
      for (const listener of listeners) if (this.#listeners.has(listener)) listener(configuration);
    }
  }
}
