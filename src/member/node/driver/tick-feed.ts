import { DamagedPage, PageFailure } from "../../../raft/ports/page-store.ts";
import { isUnreadableState } from "./unreadable-state.ts";

interface Listener {
  readonly tick: () => void;
  readonly dueMs: (() => number) | undefined;
}

/** Notifies subscribers of ticks, at least every 250 ms while the node is serving. */
export class TickFeed {
  readonly #listeners = new Set<Listener>();

  /** Subscribes `tick` and returns an unsubscribe function. `dueMs` can request an earlier tick. */
  subscribe(tick: () => void, dueMs?: () => number): () => void {
    const listener = { tick, dueMs };
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  /** The earliest time at which any subscriber needs a tick. */
  get dueMs(): number {
    let earliestMs = Number.POSITIVE_INFINITY;
    try {
      for (const { dueMs } of this.#listeners) {
        if (dueMs !== undefined) earliestMs = Math.min(earliestMs, dueMs());
      }
    } catch (error) {
      // A stopping node needs no more ticks.
      if (!isUnreadableState(error)) throw error;
    }
    return earliestMs;
  }

  tick(): void {
    for (const { tick } of this.#listeners) {
      try {
        tick();
      } catch (error) {
        if (!(error instanceof PageFailure)) throw error;
        // The state has reported it. Unless the node is stopping, the other tasks must still run.
        if (!(error instanceof DamagedPage)) return;
      }
    }
  }
}
