import type { LogId, LogIndex, Term } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import { type Entry, entryBytes } from "../entry.ts";
import { TermRuns } from "./term-runs.ts";

/** The log as recovered at startup. */
export interface RaftLogSetup {
  /** The position just before the first retained entry. */
  readonly base: LogId;
  readonly last: LogId;
  readonly termRuns: readonly LogId[];
  /** The newest entries, ending at `last`. Must include every unapplied entry. */
  readonly tail: readonly Entry[];
}

/** Placeholder for an evicted entry, which lets a large value be garbage collected. */
const EVICTED: Entry = {
  index: 0 as LogIndex,
  term: 0 as Term,
  payload: { kind: "noop" },
};

/**
 * The core's view of the replicated log: the term of every retained entry, and a cache of the
 * newest entries. Older entries are read from disk through `Effects.readLog` (rule: log-retention).
 * Invariant: base.index <= cachedFrom - 1 <= last.index.
 */
export class RaftLog {
  #base: LogId;
  #last: LogId;
  readonly #terms: TermRuns;
  #entries: Entry[];
  /** Array slots before this position are evicted and waiting to be spliced off. */
  #head = 0;
  #cachedFrom: LogIndex;
  #cachedBytes = 0;

  constructor(setup: RaftLogSetup) {
    this.#base = setup.base;
    this.#last = setup.last;
    this.#terms = new TermRuns(setup.termRuns);
    const { first = setup.base, last: newest = setup.base } = this.#terms;
    invariant(
      newest.term === setup.last.term && first.index === this.#firstRetained(),
      () =>
        `terms from (${first.term}, ${first.index}) to ${newest.term} do not cover the log from ` +
        `${setup.base.index + 1} to (${setup.last.term}, ${setup.last.index})`,
    );
    this.#entries = [...setup.tail];
    this.#cachedFrom = (setup.last.index - setup.tail.length + 1) as LogIndex;
    invariant(this.#cachedFrom > setup.base.index, "the cached tail extends below the log base");
    let expected = this.#cachedFrom as number;
    for (const entry of setup.tail) {
      invariant(
        entry.index === expected,
        () => `the cached tail has index ${entry.index}, expected ${expected}`,
      );
      this.#cachedBytes += entryBytes(entry);
      expected++;
    }
  }

  /** Where the first term run must start: just after the base, or at it if the log is empty. */
  #firstRetained(): number {
    return this.#last.index === this.#base.index ? this.#base.index : this.#base.index + 1;
  }

  get base(): LogId {
    return this.#base;
  }

  get last(): LogId {
    return this.#last;
  }

  get lastIndex(): LogIndex {
    return this.#last.index;
  }

  /** The index of the next entry to be appended. */
  get nextIndex(): LogIndex {
    return (this.#last.index + 1) as LogIndex;
  }

  /** The first index cached in memory, or last + 1 if the cache is empty. */
  get cachedFrom(): LogIndex {
    return this.#cachedFrom;
  }

  get cachedBytes(): number {
    return this.#cachedBytes;
  }

  termAt(index: LogIndex): Term | "compacted" | "absent" {
    if (index > this.#last.index) return "absent";
    if (index < this.#base.index) return "compacted";
    if (index === this.#base.index) return this.#base.term;
    return this.#terms.runOf(index).term;
  }

  /** The first retained index with the same term as the entry at `index`. */
  firstIndexOfTermAt(index: LogIndex): LogIndex {
    return this.#terms.runOf(index).index;
  }

  /** The last index whose term is at most `term`, or the base index if there is none. */
  lastIndexUpToTerm(term: Term): LogIndex {
    return this.#terms.lastIndexUpTo(term, this.#last.index) ?? this.#base.index;
  }

  /** Appends contiguous entries after the last one. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      invariant(
        entry.index === this.#last.index + 1 && entry.term >= this.#last.term,
        () =>
          `appending (${entry.term}, ${entry.index}) after ` +
          `(${this.#last.term}, ${this.#last.index})`,
      );
      this.#terms.append(entry.index, entry.term);
      this.#entries.push(entry);
      this.#cachedBytes += entryBytes(entry);
      this.#last = entry;
    }
    if (entries.length > 0) this.#last = { term: this.#last.term, index: this.#last.index };
  }

  /** Drops all entries from `from` onward. The caller guarantees that none is committed. */
  truncateFrom(from: LogIndex): void {
    invariant(from > this.#base.index, () => `truncating at ${from}, base ${this.#base.index}`);
    if (from > this.#last.index) return;
    const keep = this.#head + Math.max(0, from - this.#cachedFrom);
    for (let at = keep; at < this.#entries.length; at++) {
      this.#cachedBytes -= entryBytes(this.#entries[at]!);
    }
    this.#entries.length = keep;
    if (this.#cachedFrom > from) this.#cachedFrom = from;
    this.#terms.truncateFrom(from);
    const index = (from - 1) as LogIndex;
    const term = index === this.#base.index ? this.#base.term : this.#terms.runOf(index).term;
    this.#last = { term, index };
  }

  /** Advances the base to a retained position. An older base is ignored. */
  compact(base: LogId): void {
    if (base.index <= this.#base.index) return;
    invariant(
      this.termAt(base.index) === base.term,
      () => `compacting to (${base.term}, ${base.index}), which is not in the log`,
    );
    while (this.#cachedFrom <= base.index) this.#dropOldest();
    this.#spliceHead();
    this.#terms.compactTo(base);
    this.#base = base;
  }

  /** Empties the log and restarts it after `base`, the last entry of an installed snapshot. */
  reset(base: LogId): void {
    this.#base = base;
    this.#last = base;
    this.#terms.reset(base);
    this.#entries = [];
    this.#head = 0;
    this.#cachedFrom = (base.index + 1) as LogIndex;
    this.#cachedBytes = 0;
  }

  /**
   * Returns cached entries in `[from, to)`, limited to `bytesMax` bytes but at least one entry.
   * Returns `undefined` if `from` is no longer cached.
   */
  slice(from: LogIndex, to: LogIndex, bytesMax: number): Entry[] | undefined {
    if (from < this.#cachedFrom) return undefined;
    const start = this.#head + (from - this.#cachedFrom);
    const end = Math.min(this.#entries.length, start + (to - from));
    let at = start;
    let bytes = 0;
    while (at < end) {
      bytes += entryBytes(this.#entries[at]!);
      if (bytes > bytesMax && at > start) break;
      at++;
    }
    return this.#entries.slice(start, at);
  }

  /** Evicts entries at or below `upTo` until the cache fits in `bytesMax`. */
  evict(upTo: LogIndex, bytesMax: number): void {
    while (this.#cachedBytes > bytesMax && this.#cachedFrom <= upTo) this.#dropOldest();
    this.#spliceHead();
  }

  #dropOldest(): void {
    this.#cachedBytes -= entryBytes(this.#entries[this.#head]!);
    this.#entries[this.#head] = EVICTED;
    this.#head++;
    this.#cachedFrom = (this.#cachedFrom + 1) as LogIndex;
  }

  /** Splices only occasionally, because each splice moves the whole array. */
  #spliceHead(): void {
    if (this.#head <= 1024 || this.#head * 2 <= this.#entries.length) return;
    this.#entries.splice(0, this.#head);
    this.#head = 0;
  }
}
