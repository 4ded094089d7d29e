import { countWork } from "../../../base/work.ts";
import type {
  RangeSelection,
  SelectedRangeResult,
  SelectiveRangeQuery,
} from "../../../wire/codec/kv-command.ts";
import { NO_BYTES } from "../pages/bytes.ts";
import { type InParts, PART_BYTES } from "../parts.ts";
import { compareKeys, lowestByte, spanRange } from "../prefix-range.ts";
import { type KvRecord, recordValue, valueBytes } from "../records/record.ts";
import type { RecordReader, RecordVisitor } from "../records/record-reader.ts";
import { entryAllowance, type ListedPair, pairFor } from "./read-range.ts";

/** Keys to read per step, a few milliseconds of work. */
export const QUERY_PART_KEYS = 1_000;

/** Candidates to merge per step. */
const mergedPerPart = 10 * QUERY_PART_KEYS;
/** How much of each value a sort by value keeps. Values that agree so far are read again. */
const headBytes = 256;

/** The records of one revision. Call `records` again in each step, as the store may change. */
export interface RecordsInParts {
  readonly revision: number;
  records(): RecordReader;
}

type Answer = SelectedRangeResult & { readonly kind: "range" };

/** A key that may be in the result. Its value is read once that is certain. */
interface Candidate {
  readonly key: string;
  /** The revision or version to sort by, or 0. */
  readonly number: number;
  /** The start of the value, if that is sorted by. */
  readonly head: Uint8Array;
  /** Its size in the result. */
  readonly bytes: number;
}

/** Like `selectRange`, but incremental, for a range that needs a full scan. */
export function* selectInParts(
  source: RecordsInParts,
  query: SelectiveRangeQuery,
  selection: RangeSelection,
  bytesMax: number,
): InParts<Answer> {
  const values = new RecentValues(source);
  const best = new BestKeys(query, selection, bytesMax, values);
  let { from, to } = spanRange(query);
  const { sortTarget } = selection;
  const walksBack = sortTarget === "key" && query.descending;
  const candidateOf = (key: string, record: KvRecord): Candidate => ({
    key,
    number: sortTarget === "key" || sortTarget === "value" ? 0 : record[sortTarget],
    head: sortTarget === "value" ? values.headOf(key, record) : NO_BYTES,
    bytes: entryAllowance + key.length + (query.keysOnly ? 0 : valueBytes(record)),
  });
  for (let isLast = false; !isLast && !best.isComplete;) {
    const found: Candidate[] = [];
    let looked = 0;
    let last = "";
    isLast = true;
    values.clear();
    const visit: RecordVisitor = (key, record) => {
      looked += 1;
      last = key;
      if (isSelected(record, selection)) found.push(candidateOf(key, record));
      isLast = looked < QUERY_PART_KEYS && !values.isFull;
      return isLast;
    };
    if (walksBack) source.records().walkBack({ from, to }, visit);
    else source.records().walk({ from, to }, visit);
    countWork("reading keys", looked);
    yield* best.add(found);
    if (walksBack) to = last;
    else from = last + lowestByte;
    if (!isLast) yield;
  }
  const { kept, more } = yield* best.answer();
  const entries: ListedPair[] = [];
  for (const { key } of kept) {
    if (entries.push(pairFor(key, source.records().get(key)!, query)) % QUERY_PART_KEYS === 0)
      yield;
  }
  const count = source.records().count(spanRange(query));
  return { kind: "range", entries, more, count, revision: source.revision, selected: true };
}

export function isSelected(
  { modRevision, createRevision }: KvRecord,
  selection: RangeSelection,
): boolean {
  return (
    modRevision >= (selection.minModRevision ?? 0) &&
    modRevision <= (selection.maxModRevision ?? Number.POSITIVE_INFINITY) &&
    createRevision >= (selection.minCreateRevision ?? 0) &&
    createRevision <= (selection.maxCreateRevision ?? Number.POSITIVE_INFINITY)
  );
}

/** The whole values that a sort by value has read in its current step. */
class RecentValues {
  readonly #source: RecordsInParts;
  readonly #values = new Map<string, Uint8Array>();
  #bytes = 0;

  constructor(source: RecordsInParts) {
    this.#source = source;
  }

  get isFull(): boolean {
    return this.#bytes >= PART_BYTES;
  }

  headOf(key: string, record: KvRecord): Uint8Array {
    const isWhole = valueBytes(record) < headBytes;
    return (isWhole ? recordValue(record) : this.#add(key, record)).slice(0, headBytes);
  }

  compare(a: Candidate, b: Candidate): number {
    const order = Buffer.compare(a.head, b.head);
    if (order !== 0 || a.head.length < headBytes) return order;
    return Buffer.compare(this.#valueOf(a), this.#valueOf(b));
  }

  clear(): void {
    this.#values.clear();
    this.#bytes = 0;
  }

  #valueOf({ key }: Candidate): Uint8Array {
    return this.#values.get(key) ?? this.#add(key, this.#source.records().get(key)!);
  }

  #add(key: string, record: KvRecord): Uint8Array {
    const value = recordValue(record);
    this.#values.set(key, value);
    this.#bytes += value.length;
    return value;
  }
}

/**
 * Keeps the first keys in a given sort order, as many as fit in a result. Any key that ranks among
 * the first overall also does so within its own batch, so each batch is trimmed to a sorted run, and
 * runs of similar length are merged.
 */
class BestKeys {
  readonly #limit: number;
  readonly #bytesMax: number;
  readonly #values: RecentValues;
  /** `undefined` if the keys already arrive in order. */
  readonly #order: ((a: Candidate, b: Candidate) => number) | undefined;
  readonly #runs: (readonly Candidate[])[] = [];
  /** Number of keys added, including discarded ones. */
  #added = 0;
  /** The keys kept when they arrive in order. */
  readonly #first: Candidate[] = [];
  #firstBytes = 0;

  constructor(
    query: SelectiveRangeQuery,
    { sortTarget }: RangeSelection,
    bytesMax: number,
    values: RecentValues,
  ) {
    this.#limit = query.limit === 0 ? Number.POSITIVE_INFINITY : query.limit;
    this.#bytesMax = bytesMax;
    this.#values = values;
    if (sortTarget === "key") return;
    const ascending = (a: Candidate, b: Candidate): number =>
      a.number - b.number || values.compare(a, b) || compareKeys(a.key, b.key);
    this.#order = query.descending ? (a, b) => ascending(b, a) : ascending;
  }

  /** Whether the result is full and more keys are known to exist, so that the scan can stop. */
  get isComplete(): boolean {
    return this.#order === undefined && this.#added > this.#first.length;
  }

  *add(found: Candidate[]): InParts<void> {
    this.#added += found.length;
    if (this.#order === undefined) {
      for (const candidate of found) {
        if (this.#first.length === this.#limit || this.#firstBytes >= this.#bytesMax) return;
        this.#first.push(candidate);
        this.#firstBytes += candidate.bytes;
      }
      return;
    }
    this.#runs.push(this.#cut(found.sort(this.#order)));
    for (;;) {
      const [before, last] = this.#runs.slice(-2);
      if (last === undefined || before!.length > 2 * last.length) return;
      yield* this.#joinLast();
    }
  }

  *answer(): InParts<{ readonly kept: readonly Candidate[]; readonly more: boolean }> {
    while (this.#runs.length > 1) yield* this.#joinLast();
    const [kept = this.#first] = this.#runs;
    return { kept, more: this.#added > kept.length };
  }

  /** Merges the last two runs. */
  *#joinLast(): InParts<void> {
    const [a = [], b = []] = this.#runs.splice(-2);
    const joined: Candidate[] = [];
    for (let [atA, atB] = [0, 0]; atA < a.length || atB < b.length;) {
      const isOfA = atB === b.length || (atA < a.length && this.#order!(a[atA]!, b[atB]!) <= 0);
      joined.push(isOfA ? a[atA++]! : b[atB++]!);
      if (joined.length % mergedPerPart !== 0 && !this.#values.isFull) continue;
      this.#values.clear();
      yield;
    }
    this.#runs.push(this.#cut(joined));
  }

  /** Trims a run to the keys that fit in a result. */
  #cut(run: readonly Candidate[]): readonly Candidate[] {
    let bytes = 0;
    let kept = 0;
    while (kept < run.length && kept < this.#limit && bytes < this.#bytesMax)
      bytes += run[kept++]!.bytes;
    return kept === run.length ? run : run.slice(0, kept);
  }
}
