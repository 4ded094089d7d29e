import type { LogId, LogIndex, Term } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";

/**
 * Stores the term of every retained entry as one record per run of equal terms. A million entries
 * from ten leaders take ten records, so terms never have to be read from disk. Invariant: index and
 * term strictly increase from run to run.
 */
export class TermRuns {
  readonly #runs: LogId[];

  constructor(runs: readonly LogId[]) {
    this.#runs = [];
    for (const run of runs) this.append(run.index, run.term);
  }

  get first(): LogId | undefined {
    return this.#runs[0];
  }

  get last(): LogId | undefined {
    return this.#runs[this.#runs.length - 1];
  }

  /** Records the term of a new last entry. */
  append(index: LogIndex, term: Term): void {
    const { last } = this;
    if (last !== undefined) {
      if (last.term === term) return;
      invariant(
        last.term < term && last.index < index,
        () => `term ${term} at ${index} after term ${last.term} from ${last.index}`,
      );
    }
    this.#runs.push({ term, index });
  }

  /** Drops `index` and everything after it. */
  truncateFrom(index: LogIndex): void {
    let length = this.#runs.length;
    while (length > 0 && this.#runs[length - 1]!.index >= index) length--;
    this.#runs.length = length;
  }

  /** Drops everything before `base`, keeping the base's own term. */
  compactTo(base: LogId): void {
    const at = this.#position(base.index);
    invariant(
      this.#runs[at]?.term === base.term,
      () => `no run of term ${base.term} contains the base index`,
    );
    this.#runs.splice(0, at);
    this.#runs[0] = base;
  }

  /** Drops everything and starts over at `base`. */
  reset(base: LogId): void {
    this.#runs.length = 0;
    this.#runs.push(base);
  }

  /** Returns the run that contains `index`, which must be retained. */
  runOf(index: LogIndex): LogId {
    const run = this.#runs[this.#position(index)];
    invariant(run !== undefined, () => `no term is known for index ${index}`);
    return run;
  }

  /** The last index whose term is at most `term`, or `undefined` if every run has a later term. */
  lastIndexUpTo(term: Term, lastIndex: LogIndex): LogIndex | undefined {
    for (let at = this.#runs.length - 1; at >= 0; at--) {
      if (this.#runs[at]!.term > term) continue;
      const next = this.#runs[at + 1];
      return next === undefined ? lastIndex : ((next.index - 1) as LogIndex);
    }
    return undefined;
  }

  /** Returns the array position of the run that contains `index`, or -1 if it precedes all runs. */
  #position(index: LogIndex): number {
    let low = 0;
    let high = this.#runs.length - 1;
    // Fast path: most lookups hit the newest run.
    if (high >= 0 && this.#runs[high]!.index <= index) return high;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      if (this.#runs[middle]!.index <= index) low = middle + 1;
      else high = middle - 1;
    }
    return high;
  }
}
