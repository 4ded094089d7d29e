import { LOG_ORIGIN, type LogId, type LogIndex, type Term } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";

/**
 * Tracks the term of every index from `base` on, by storing the first position of each term.
 * Invariant: positions ascend in index and term, and all are above `base`.
 */
export class TermRuns {
  #base: LogId;
  #runs: LogId[];

  constructor(base: LogId = LOG_ORIGIN, runs: readonly LogId[] = []) {
    this.#base = base;
    this.#runs = [...runs];
  }

  get base(): LogId {
    return this.#base;
  }

  /** The first position of each term, ascending. */
  toArray(): readonly LogId[] {
    return [...this.#runs];
  }

  /**
   * Returns the term at `index`, which must be in the log or immediately before its first entry.
   */
  termAt(index: LogIndex): Term {
    for (let i = this.#runs.length - 1; i >= 0; i--) {
      const run = this.#runs[i]!;
      if (run.index <= index) return run.term;
    }
    invariant(
      index === this.#base.index,
      `requested the term of index ${index}, but the base is ${this.#base.index}`,
    );
    return this.#base.term;
  }

  /** Replaces everything from `first` on with entries of `term`. */
  replaceFrom(first: LogIndex, term: Term): void {
    while (this.#runs.length > 0 && this.#runs.at(-1)!.index >= first) this.#runs.pop();
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ index: first, term });
  }

  /**
   * Drops the positions up to `base`, which must be in the log. Does nothing if the log already
   * starts after it.
   */
  dropUpTo(base: LogId): void {
    if (base.index < this.#base.index) return;
    let covering = -1;
    while (covering + 1 < this.#runs.length && this.#runs[covering + 1]!.index <= base.index + 1) {
      covering++;
    }
    this.#base = base;
    if (covering < 0) return;
    const first = (base.index + 1) as LogIndex;
    const head = { index: first, term: this.#runs[covering]!.term };
    this.#runs = [head, ...this.#runs.slice(covering + 1)];
  }

  /** Drops all positions and restarts after `base`. */
  restart(base: LogId): void {
    this.#base = base;
    this.#runs = [];
  }
}
