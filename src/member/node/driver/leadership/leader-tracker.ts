import type { LeaderInfo } from "../../../../client/api/client-types.ts";

export type LeaderListener = (leader: LeaderInfo | undefined) => void;

/**
 * Tracks the current ready leader as seen by this node. Listeners are called once per change, never
 * twice with the same value, and one last time when the node stops.
 */
export class LeaderTracker {
  #current: LeaderInfo | undefined;
  #ended = false;
  readonly #listeners = new Set<LeaderListener>();

  get current(): LeaderInfo | undefined {
    return this.#current;
  }

  /** Whether the node has stopped, after which listeners are never called again. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Calls `listener` on every future change. Returns an unsubscribe function. */
  subscribe(listener: LeaderListener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  update(leader: LeaderInfo | undefined): void {
    const before = this.#current;
    if (before?.leaderId === leader?.leaderId && before?.term === leader?.term) return;
    this.#current = leader;
    this.#notify();
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#current = undefined;
    this.#notify();
    this.#listeners.clear();
  }

  #notify(): void {
    const leader = this.#current;
    for (const listener of [...this.#listeners]) listener(leader);
  }
}
