import { type KeyRange, lowestByte } from "../prefix-range.ts";
import { RangeSet } from "./range-set.ts";
import type { Hole } from "./stored-tree.ts";

/** Keys that are lost with a page, or one key whose value or lease is lost. */
export type LostKeys =
  | { readonly kind: "range"; readonly from: string; to: string; keys: number }
  | { readonly kind: "value" | "lease"; readonly key: string };

/** A range that may lack the changes after `revision`, and how many of its keys may be outdated. */
export interface OlderKeys {
  readonly from: string;
  to: string;
  keys: number;
  revision: number;
}

/** Counts and lists the keys that a salvage lacks, or has only in an older version. */
export class KeyLosses {
  /** The number of lost keys, including those that do not fit in `listed`. */
  keys = 0;
  readonly listed: LostKeys[] = [];
  /** In key order. Once the list is full, its last range grows to cover new ones. */
  readonly older: OlderKeys[] = [];
  readonly #missing = new RangeSet();
  readonly #outdated = new RangeSet();
  readonly #leaseless = new RangeSet();

  get isEmpty(): boolean {
    return this.keys === 0 && this.older.length === 0;
  }

  /** Whether a lost or outdated key may be in this range. */
  mayHaveKeyIn(range: KeyRange): boolean {
    return [this.#missing, this.#outdated, this.#leaseless].some((set) => set.overlaps(range));
  }

  /** Notes that `keys` keys of a hole are missing. Like the others, call it in key order. */
  addMissing({ from, to, level }: Pick<Hole, "from" | "to" | "level">, keys: number): void {
    const last = this.listed.at(-1);
    this.keys += keys;
    this.#missing.add(from, to);
    if (level < 0) return this.#list({ kind: "value", key: from });
    if (last?.kind !== "range" || last.to !== from)
      return this.#list({ kind: "range", from, to, keys });
    last.to = to;
    last.keys += keys;
  }

  addWithoutLease(key: string): void {
    this.keys++;
    this.#leaseless.add(key, key + lowestByte);
    this.#list({ kind: "lease", key });
  }

  addOlder(older: OlderKeys): void {
    const last = this.older.at(-1);
    this.#outdated.add(older.from, older.to);
    const continues = last?.to === older.from && last.revision === older.revision;
    if (last === undefined || (!continues && this.older.length < listedMax)) {
      this.older.push(older);
      return;
    }
    last.to = older.to;
    last.keys += older.keys;
    last.revision = Math.min(last.revision, older.revision);
  }

  #list(lost: LostKeys): void {
    if (this.listed.length < listedMax) this.listed.push(lost);
  }
}

const listedMax = 10_000;
