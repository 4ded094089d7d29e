import type { LogIndex, StateSnapshot } from "@d-engine/core";
import type { PageSource } from "@d-engine/core/internal";
import { History } from "../history/history.js";
import { KvStore } from "../kv-store.js";
import { LeaseRestoration } from "../leases/lease-restoration.js";
import { LeaseKeys, leaseIn } from "../leases/lease-trees.js";
import { NUMBER_KEY_BYTES, numberAt, numberKey } from "../pages/bytes.js";
import { Forest } from "../pages/forest.js";
import { Pager } from "../pages/pager.js";
import { lowestByte } from "../prefix-range.js";
import { RecordParts } from "../records/record-parts.js";
import { appendRecord } from "../records/tree-records.js";
import { CheckpointRoot } from "../snapshot/checkpoint-root.js";
import { withoutHistory } from "../snapshot/store-codec.js";
import type { CheckpointLosses } from "./checkpoint-losses.js";
import { RangeSet } from "./range-set.js";
import { readableCells, readIntact } from "./readable-cells.js";
import type { StoredRoot } from "./stored-root.js";

/**
 * Copies what a damaged checkpoint still has into new trees. The history is dropped, and the
 * indexes of the leases are rebuilt. A key whose lease is lost is dropped, since it would otherwise
 * never expire.
 */
export class StoreSalvage {
  readonly forest: Forest;
  /** The IDs of the leases that have lost a key. */
  readonly incompleteLeases = new RangeSet();

  readonly #source: PageSource;
  readonly #root: StoredRoot;
  readonly #losses: CheckpointLosses;
  readonly #leases: LeaseRestoration;
  readonly #leaseKeys: LeaseKeys;
  #bytes = 0;
  #keyBytes = 0;

  /** `source` has the damaged checkpoint, and `target` gets the flushes of `forest`. */
  constructor(source: PageSource, root: StoredRoot, losses: CheckpointLosses, target: PageSource) {
    const pager = new Pager();
    pager.attach(target);
    this.forest = new Forest(pager);
    this.#source = source;
    this.#root = root;
    this.#losses = losses;
    this.#leases = new LeaseRestoration(this.forest);
    this.#leaseKeys = new LeaseKeys(this.forest.trees.leaseKeys);
  }

  /** Copies one key or lease per step. `forest` may be flushed between steps. */
  *copy(): Generator<void, void> {
    yield* this.#copyRecords();
    yield* this.#copyLeases();
    if (this.#losses.keys > 0) yield* this.#findIncompleteLeases();
  }

  /** Returns the root of the copy. Read it after one more flush. */
  finish(lastApplied: LogIndex): StateSnapshot {
    const { forest } = this;
    const { revision, auth } = this.#root;
    const history = new History(forest, withoutHistory(revision));
    const sizes = { bytes: this.#bytes, keyBytes: this.#keyBytes };
    const contents = { forest, revision, auth, history, ...sizes, ...this.#leases.finish() };
    return new CheckpointRoot(new KvStore(contents), lastApplied);
  }

  *#copyRecords(): Generator<void, void> {
    const { space, trees } = this.forest;
    const parts = new RecordParts();
    for (const { cell, leaf } of readableCells(this.#source, this.#root.top("records"))) {
      const { lease, large, bytes, from, to } = parts.readCell(cell, leaf);
      const value =
        large === undefined ? bytes.subarray(from, to) : readIntact(this.#source, large);
      if (value !== undefined && !this.#losses.isLeaseLost(lease)) {
        const { key } = cell;
        appendRecord(trees.records, key, parts.setValue(space, value, 0, value.length, true));
        this.#bytes += key.length + value.length;
        this.#keyBytes += key.length;
        if (lease !== 0) this.#leases.bind(lease, key);
      }
      yield;
    }
  }

  *#copyLeases(): Generator<void, void> {
    const { sessionLeases, leaseParts } = this.#root;
    for (const { cell } of readableCells(this.#source, this.#root.top("leases"))) {
      const lease = leaseIn(cell);
      const isOrphan = lease.own && this.#leaseKeys.count(lease.id) === 0;
      if (!isOrphan && !sessionLeases.has(lease.id) && !this.#losses.isLeaseLost(lease.id)) {
        this.#leases.add({ kind: "lease", lease });
      }
      yield;
    }
    for (const lease of sessionLeases.values()) this.#leases.add({ kind: "lease", lease });
    for (const part of leaseParts) this.#leases.add(part);
  }

  *#findIncompleteLeases(): Generator<void, void> {
    for (const { cell } of readableCells(this.#source, this.#root.top("leaseKeys"))) {
      const id = numberAt(cell.bytes, cell.keyFrom);
      if (!this.#leaseKeys.has(id, cell.key.slice(NUMBER_KEY_BYTES))) {
        this.incompleteLeases.add(numberKey(id), numberKey(id) + lowestByte);
      }
      yield;
    }
  }
}
