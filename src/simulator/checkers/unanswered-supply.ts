import {
  ABSENT,
  type Action,
  type KeyHistory,
  type KeyState,
  type UnansweredClass,
} from "./key-history.ts";
import type { SetHash } from "./set-hash.ts";

/**
 * How the search counts writes with unknown outcomes. `exact` uses each at most once. `relaxed` may
 * reuse a write that no later result needs, which saves tracking it. A relaxed failure is final,
 * but a relaxed success must be checked for overdrafts (more uses than calls).
 */
export type SupplyMode = "exact" | "relaxed";

/** Tracks which writes with unknown outcomes the search has used so far. */
export class UnansweredSupply {
  readonly #classes: readonly UnansweredClass[];
  readonly #mode: SupplyMode;
  readonly #taken: SetHash;
  readonly #firstElement: readonly number[];
  readonly #byResult = new Map<KeyState, number[]>();
  readonly #used: number[];
  /** For each state, the number of remaining operations that require it. */
  readonly #needs: number[];
  /** For each use, whether it was an overdraft. Newest last. */
  readonly #overdrafts: boolean[] = [];
  #overdrawn = 0;

  /** Records its uses in `taken`, as elements numbered from `firstElement`. */
  constructor(history: KeyHistory, mode: SupplyMode, taken: SetHash, firstElement: number) {
    this.#classes = history.unanswered;
    this.#mode = mode;
    this.#taken = taken;
    this.#used = history.unanswered.map(() => 0);
    this.#needs = history.values.map(() => 0);
    let next = firstElement;
    this.#firstElement = history.unanswered.map(({ calls }, index) => {
      const { to } = history.unanswered[index]!;
      this.#byResult.set(to, [...(this.#byResult.get(to) ?? []), index]);
      next += calls.length;
      return next - calls.length;
    });
    for (const { action } of history.answered) this.markUnordered(action);
  }

  /** Whether more writes were used than were called, which invalidates the order found. */
  get overdrawn(): boolean {
    return this.#overdrawn > 0;
  }

  /** Returns the classes with an unused write that was called by `horizon`. */
  available(horizon: number): Set<number> {
    const open = new Set<number>();
    for (let index = 0; index < this.#classes.length; index += 1) {
      const { calls, to } = this.#classes[index]!;
      const nth = this.#counts(to) ? this.#used[index]! : 0;
      if (nth < calls.length && calls[nth]! <= horizon) open.add(index);
    }
    return open;
  }

  use(index: number, horizon: number): void {
    const { calls, to } = this.#classes[index]!;
    const nth = this.#used[index]!;
    const overdraft = !(nth < calls.length && calls[nth]! <= horizon);
    this.#overdrafts.push(overdraft);
    if (overdraft) this.#overdrawn += 1;
    if (this.#counts(to)) this.#taken.flip(this.#firstElement[index]! + nth);
    this.#used[index] = nth + 1;
  }

  /** Undoes the latest use, which must be of this class. */
  undoUse(index: number): void {
    if (this.#overdrafts.pop() === true) this.#overdrawn -= 1;
    const nth = this.#used[index]! - 1;
    this.#used[index] = nth;
    if (this.#counts(this.#classes[index]!.to)) {
      this.#taken.flip(this.#firstElement[index]! + nth);
    }
  }

  /** Records that an operation was added to the order. */
  markOrdered(action: Action): void {
    const state = neededState(action);
    if (state !== undefined) this.#drop(state);
  }

  /** Records that an operation was removed from the order. */
  markUnordered(action: Action): void {
    const state = neededState(action);
    if (state !== undefined) this.#raise(state);
  }

  #counts(to: KeyState): boolean {
    return this.#mode === "exact" || this.#needs[to]! > 0;
  }

  /** Marks a state as needed, along with the inputs of compare-and-swaps that produce it. */
  #raise(state: KeyState): void {
    const counted = this.#counts(state);
    this.#needs[state]! += 1;
    if (this.#needs[state] !== 1) return;
    for (const index of this.#byResult.get(state) ?? []) {
      if (!counted) this.#flipUses(index);
      const { expect } = this.#classes[index]!;
      if (expect !== undefined) this.#raise(expect);
    }
  }

  #drop(state: KeyState): void {
    this.#needs[state]! -= 1;
    if (this.#needs[state] !== 0) return;
    for (const index of this.#byResult.get(state) ?? []) {
      if (!this.#counts(state)) this.#flipUses(index);
      const { expect } = this.#classes[index]!;
      if (expect !== undefined) this.#drop(expect);
    }
  }

  #flipUses(index: number): void {
    const first = this.#firstElement[index]!;
    const uses = Math.min(this.#used[index]!, this.#classes[index]!.calls.length);
    for (let nth = 0; nth < uses; nth += 1) this.#taken.flip(first + nth);
  }
}

/** The state that an action requires, if it requires exactly one. */
function neededState(action: Action): KeyState | undefined {
  switch (action.kind) {
    case "get":
      return action.value;
    case "casSet":
      return action.expect;
    case "delete":
      return action.existed === false ? ABSENT : undefined;
    case "put":
    case "casRefused":
      return undefined;
  }
}
