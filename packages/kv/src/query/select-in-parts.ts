import type {
  KvPair,
  RangeSelection,
  SelectedRangeResult,
  SelectiveRangeQuery,
} from "@d-engine/codec";
import { countWork } from "@d-engine/core";
import { compareBytes } from "../compare-bytes.js";
import type { InParts } from "../parts.js";
import { lowestByte, spanRange } from "../prefix-range.js";
import type { RecordReader, RecordVisitor } from "../records/record-reader.js";
import { entryBytes, pairOf } from "./read-range.js";
import { isSelected } from "./select-range.js";

/** Keys to read per step, a few milliseconds of work. */
export const QUERY_PART_KEYS = 1_000;

/** Pairs to merge per step. */
const mergedPerPart = 10 * QUERY_PART_KEYS;

/** The records of one revision. Call `records` again in each step, as the store may change. */
export interface RecordsInParts {
  readonly revision: number;
  records(): RecordReader;
}

type Answer = SelectedRangeResult & { readonly kind: "range" };

/** Like `selectRange`, but incremental, for a range that needs a full scan. */
export function* selectInParts(
  source: RecordsInParts,
  query: SelectiveRangeQuery,
  selection: RangeSelection,
  bytesMax: number,
): InParts<Answer> {
  const best = new BestPairs(query, selection, bytesMax);
  let { from, to } = spanRange(query);
  // Sorting by value needs the values even if they are not returned.
  const keysOnly = query.keysOnly && selection.sortTarget !== "value";
  const walksBack = selection.sortTarget === "key" && query.descending;
  for (let isLast = false; !isLast && !best.isComplete; ) {
    const found: KvPair[] = [];
    let looked = 0;
    let last = "";
    const visit: RecordVisitor = (key, record) => {
      looked += 1;
      last = key;
      if (isSelected(record, selection)) found.push(pairOf(key, record, keysOnly));
      return looked < QUERY_PART_KEYS;
    };
    if (walksBack) source.records().walkBack({ from, to }, visit);
    else source.records().walk({ from, to }, visit);
    countWork("reading keys", looked);
    yield* best.add(found);
    isLast = looked < QUERY_PART_KEYS;
    if (walksBack) to = last;
    else from = last + lowestByte;
    if (!isLast) yield;
  }
  const { entries, more } = yield* best.answer();
  const count = source.records().count(spanRange(query));
  return { kind: "range", entries, more, count, revision: source.revision, selected: true };
}

/**
 * Keeps the first pairs in a given sort order, as many as fit in a result. Any pair that ranks
 * among the first overall also does so within its own batch, so each batch is trimmed to a sorted
 * run, and runs of similar length are merged.
 */
class BestPairs {
  readonly #limit: number;
  readonly #bytesMax: number;
  readonly #keysOnly: boolean;
  /** `undefined` if the pairs already arrive in order. */
  readonly #order: ((a: KvPair, b: KvPair) => number) | undefined;
  readonly #runs: (readonly KvPair[])[] = [];
  /** Number of pairs added, including discarded ones. */
  #added = 0;
  /** The pairs kept when they arrive in order. */
  readonly #first: KvPair[] = [];
  #firstBytes = 0;

  constructor(query: SelectiveRangeQuery, { sortTarget }: RangeSelection, bytesMax: number) {
    this.#limit = query.limit === 0 ? Number.POSITIVE_INFINITY : query.limit;
    this.#bytesMax = bytesMax;
    this.#keysOnly = query.keysOnly;
    if (sortTarget === "key") return;
    const ascending = (a: KvPair, b: KvPair): number => {
      const order =
        sortTarget === "value" ? compareBytes(a.value, b.value) : a[sortTarget] - b[sortTarget];
      return order === 0 ? compareBytes(a.key, b.key) : order;
    };
    this.#order = query.descending ? (a, b) => ascending(b, a) : ascending;
  }

  /** Whether the result is full and more pairs are known to exist, so that the scan can stop. */
  get isComplete(): boolean {
    return this.#order === undefined && this.#added > this.#first.length;
  }

  *add(pairs: KvPair[]): InParts<void> {
    this.#added += pairs.length;
    if (this.#order === undefined) {
      for (const pair of pairs) {
        if (this.#first.length === this.#limit || this.#firstBytes >= this.#bytesMax) return;
        this.#first.push(pair);
        this.#firstBytes += entryBytes(pair);
      }
      return;
    }
    this.#runs.push(this.#cut(pairs.sort(this.#order)));
    for (;;) {
      const [before, last] = this.#runs.slice(-2);
      if (last === undefined || before!.length > 2 * last.length) return;
      yield* this.#joinLast();
    }
  }

  *answer(): InParts<{ readonly entries: readonly KvPair[]; readonly more: boolean }> {
    while (this.#runs.length > 1) yield* this.#joinLast();
    const [kept = this.#first] = this.#runs;
    const entries = this.#keysOnly ? kept.map((pair) => ({ ...pair, value: noBytes })) : kept;
    return { entries, more: this.#added > entries.length };
  }

  /** Merges the last two runs. */
  *#joinLast(): InParts<void> {
    const [a = [], b = []] = this.#runs.splice(-2);
    const joined: KvPair[] = [];
    for (let [atA, atB] = [0, 0]; atA < a.length || atB < b.length; ) {
      const isOfA = atB === b.length || (atA < a.length && this.#order!(a[atA]!, b[atB]!) <= 0);
      joined.push(isOfA ? a[atA++]! : b[atB++]!);
      if (joined.length % mergedPerPart === 0) yield;
    }
    this.#runs.push(this.#cut(joined));
  }

  /** Trims a run to the pairs that fit in a result. */
  #cut(pairs: readonly KvPair[]): readonly KvPair[] {
    let bytes = 0;
    let kept = 0;
    while (kept < pairs.length && kept < this.#limit && bytes < this.#bytesMax) {
      const pair = pairs[kept]!;
      bytes += entryBytes(pair) - (this.#keysOnly ? pair.value.length : 0);
      kept += 1;
    }
    return kept === pairs.length ? pairs : pairs.slice(0, kept);
  }
}

const noBytes = new Uint8Array(0);
