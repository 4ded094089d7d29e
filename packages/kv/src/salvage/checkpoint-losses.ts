import { isEngineError } from "@d-engine/core";
import type { PageSource } from "@d-engine/core/internal";
import { LargeValue } from "../pages/address.js";
import { NUMBER_KEY_BYTES } from "../pages/bytes.js";
import { TREE_NAMES, type TreeName } from "../pages/forest.js";
import { PageCheck, type PageDamage } from "../pages/page-check.js";
import { aboveEveryByte, type KeyRange, lowestByte } from "../prefix-range.js";
import { RecordParts } from "../records/record-parts.js";
import { RangeSet } from "./range-set.js";
import { readableCells, readIntact } from "./readable-cells.js";
import type { StoredRoot } from "./stored-root.js";

/** Keys that are lost with a page, or one key whose value or lease is lost. */
export type LostKeys =
  | { readonly kind: "range"; readonly from: string; to: string | undefined; keys: number }
  | { readonly kind: "value" | "lease"; readonly key: string };

/** The first damaged page or value in a file, and how many there are. */
export interface DamagedFile {
  readonly offset: number;
  count: number;
}

/** Finds out which parts of a checkpoint cannot be read. */
export class CheckpointLosses {
  readonly files = new Map<number, DamagedFile>();
  /** The number of lost keys, including those that do not fit in `listed`. */
  keys = 0;
  readonly listed: LostKeys[] = [];
  readonly damagedTrees = new Set<TreeName>();
  /** The IDs of the leases that may have been in a damaged page. */
  readonly leases = new RangeSet();
  /** The IDs of the leases whose list of keys may be in a damaged page. */
  readonly unlistedLeases = new RangeSet();

  readonly #source: PageSource;
  readonly #root: StoredRoot;
  readonly #damagedKeys = new RangeSet();
  readonly #keysWithoutLease = new RangeSet();

  constructor(source: PageSource, root: StoredRoot) {
    this.#source = source;
    this.#root = root;
  }

  /**
   * Reads every page and large value, in short steps.
   *
   * @throws EngineError if a file cannot be read for another reason than damage
   */
  *check(): Generator<void, void> {
    for (const tree of TREE_NAMES) {
      const damaged = (damage: PageDamage): void => this.#addDamage(tree, damage);
      const check = new PageCheck(this.#source, { damaged });
      for (let from: string | undefined = ""; from !== undefined; ) {
        from = check.step(this.#root.top(tree), from, stepBytes);
        yield;
      }
    }
    if (!this.leases.isEmpty) yield* this.#findKeysWithoutLease();
  }

  /** Whether a lost key may be in this range. */
  mayHaveKeyIn(range: KeyRange): boolean {
    return this.#damagedKeys.overlaps(range) || this.#keysWithoutLease.overlaps(range);
  }

  /** Whether the lease that a record names is lost. */
  isLeaseLost(id: number): boolean {
    return id !== 0 && this.leases.hasLease(id) && !this.#root.sessionLeases.has(id);
  }

  #addDamage(tree: TreeName, { address, error, from, to, cells }: PageDamage): void {
    if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
    const file = this.files.get(address.file) ?? { offset: address.offset, count: 0 };
    this.files.set(address.file, file);
    file.count++;
    if (cells === 0) return;
    this.damagedTrees.add(tree);
    if (tree === "leases") this.leases.add(from, to);
    if (tree === "leaseKeys") {
      const end = to && to.slice(0, NUMBER_KEY_BYTES) + aboveEveryByte;
      this.unlistedLeases.add(from.slice(0, NUMBER_KEY_BYTES), end);
    }
    if (tree !== "records") return;
    this.#damagedKeys.add(from, to);
    const last = this.listed.at(-1);
    this.keys += cells;
    if (address instanceof LargeValue) return this.#list({ kind: "value", key: from });
    if (last?.kind !== "range" || last.to !== from) {
      return this.#list({ kind: "range", from, to, keys: cells });
    }
    last.to = to;
    last.keys += cells;
  }

  *#findKeysWithoutLease(): Generator<void, void> {
    const parts = new RecordParts();
    for (const { cell, leaf } of readableCells(this.#source, this.#root.top("records"))) {
      const { lease, large } = parts.readCell(cell, leaf);
      // A key whose value is damaged has been counted already.
      if (this.isLeaseLost(lease) && (large === undefined || readIntact(this.#source, large))) {
        const { key } = cell;
        this.keys++;
        this.#keysWithoutLease.add(key, key + lowestByte);
        this.#list({ kind: "lease", key });
      }
      yield;
    }
  }

  #list(lost: LostKeys): void {
    if (this.listed.length < listedMax) this.listed.push(lost);
  }
}

const stepBytes = 1024 * 1024;
const listedMax = 10_000;
