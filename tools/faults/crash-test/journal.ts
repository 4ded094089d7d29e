/** A key's value, or `undefined` if it is deleted. */
export type State = string | undefined;

/** The outcome of a write, as its caller saw it. */
export type Verdict =
  /** The write was applied. `changed` is false for a delete of a missing key. */
  | { readonly kind: "acknowledged"; readonly changed: boolean; readonly revision?: number }
  /** The write had no effect: it was rejected, or its compare-and-swap did not match. */
  | { readonly kind: "refused"; readonly reason: string }
  /** The write may or may not have been applied. */
  | { readonly kind: "unknown"; readonly reason: string };

/** A write. `called` and `returned` are positions in the total order of events. */
export interface Write {
  readonly key: string;
  readonly operation: "put" | "delete" | "compareAndSwap";
  readonly sets: State;
  readonly called: number;
  readonly returned: number;
  readonly verdict: Verdict;
}

/**
 * The writes made during one incarnation of the node, with their outcomes. They build on the store
 * as it was read at the start of that incarnation.
 */
export class Journal {
  readonly writes: Write[] = [];
  #events = 0;

  /** Returns the next position in the event order. Called before and after each write. */
  tick(): number {
    this.#events += 1;
    return this.#events;
  }

  record(write: Write): void {
    this.writes.push(write);
  }

  count(kind: Verdict["kind"]): number {
    return this.writes.filter(({ verdict }) => verdict.kind === kind).length;
  }
}

/** The whole store at one revision. */
export interface StoreView {
  readonly revision: number;
  readonly values: ReadonlyMap<string, string>;
}

export const EMPTY_STORE: StoreView = { revision: 0, values: new Map() };
