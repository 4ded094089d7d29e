import { OWN_LEASE_IDS_FROM } from "../leases/lease.ts";
import { LeaseRestoration } from "../leases/lease-restoration.ts";
import { findLease, LeaseKeys, leaseIn, putLease } from "../leases/lease-trees.ts";
import { NUMBER_KEY_BYTES, numberAt, numberKey } from "../pages/bytes.ts";
import type { Forest } from "../pages/forest.ts";
import type { Tree } from "../pages/tree.ts";
import { aboveEveryByte, lowestByte } from "../prefix-range.ts";
import type { CheckpointLosses } from "./checkpoint-losses.ts";
import type { Patch } from "./patchwork.ts";
import { RangeSet } from "./range-set.ts";
import type { StoredRoot } from "./stored-root.ts";
import { ALL_KEYS, type StoredTree } from "./stored-tree.ts";

/**
 * Rebuilds the leases of a damaged checkpoint, and their indexes. Only implicit leases are taken
 * from older versions, because they never change. A granted one may have ended or been renewed.
 */
export class LeaseSalvage {
  /** The IDs of the leases that may have been in a damaged page. */
  readonly damaged = new RangeSet();
  /** The IDs of the leases whose list of keys may be in a damaged page. */
  readonly #unlisted = new RangeSet();
  /** The IDs of the leases that have lost a key. */
  readonly #incomplete = new RangeSet();
  readonly #root: StoredRoot | undefined;
  readonly #tree: Tree;
  readonly #keys: LeaseKeys;
  readonly #restoration: LeaseRestoration;
  /** Stands in for the clock of a lost root. */
  readonly #clock = { nowMs: 0, ownLeases: 0 };

  constructor(forest: Forest, root: StoredRoot | undefined, { holes }: CheckpointLosses) {
    this.#root = root;
    this.#tree = forest.trees.leases;
    this.#keys = new LeaseKeys(forest.trees.leaseKeys);
    this.#restoration = new LeaseRestoration(forest);
    for (const { from, to } of holes.leases) this.damaged.add(from, to);
    for (const { from, to } of holes.leaseKeys) {
      const end = to.slice(0, NUMBER_KEY_BYTES) + aboveEveryByte;
      this.#unlisted.add(from.slice(0, NUMBER_KEY_BYTES), end);
    }
  }

  /** Collects the usable leases, so that `bind` can look them up. */
  *collect(patches: readonly Patch[]): Generator<void, void> {
    for (const patch of patches) {
      for (const cell of patch.tree?.cells(patch) ?? []) {
        const lease = leaseIn(cell);
        if (lease.own || patch.hole === undefined) putLease(this.#tree, lease);
        yield;
      }
    }
    for (const lease of this.#root?.sessionLeases.values() ?? []) putLease(this.#tree, lease);
  }

  /** Attaches a key to its lease. Returns false if the lease is gone. */
  bind(id: number, key: string): boolean {
    if (findLease(this.#tree, id) === undefined) return false;
    this.#restoration.bind(id, key);
    return true;
  }

  /** Whether the leases and their lists of keys are intact. */
  get isIntact(): boolean {
    return this.damaged.isEmpty && this.#unlisted.isEmpty;
  }

  /** Attaches the intact keys by the checkpoint's own index, which saves reading every record. */
  *bindListed(leaseKeys: StoredTree, isIntact: (key: string) => boolean): Generator<void, void> {
    for (const cell of leaseKeys.cells(ALL_KEYS)) {
      const key = cell.key.slice(NUMBER_KEY_BYTES);
      if (isIntact(key)) this.#restoration.bind(numberAt(cell.bytes, cell.keyFrom), key);
      yield;
    }
  }

  /** Adds the collected leases again with their indexes, except implicit ones without a key. */
  *index(): Generator<void, void> {
    const [tree, clock] = [this.#tree, this.#clock];
    for (let rank = 0; rank < tree.size; yield) {
      const lease = leaseIn(tree.cursorAtRank(rank).cell());
      tree.seek(numberKey(lease.id));
      tree.remove();
      if (lease.own && this.#keys.count(lease.id) === 0) continue;
      this.#restoration.add({ kind: "lease", lease });
      rank++;
      if (lease.own) clock.ownLeases = lease.id - OWN_LEASE_IDS_FROM + 1;
      if (!lease.wallClock) clock.nowMs = Math.max(clock.nowMs, lease.deadlineMs - lease.ttlMs);
    }
  }

  /** Compares the keys of each lease with the checkpoint's own index. */
  *findIncomplete(leaseKeys: StoredTree): Generator<void, void> {
    for (const cell of leaseKeys.cells(ALL_KEYS)) {
      const id = numberAt(cell.bytes, cell.keyFrom);
      if (!this.#keys.has(id, cell.key.slice(NUMBER_KEY_BYTES))) {
        this.#incomplete.add(numberKey(id), numberKey(id) + lowestByte);
      }
      yield;
    }
  }

  finish(): ReturnType<LeaseRestoration["finish"]> {
    const parts = this.#root?.leaseParts ?? [{ kind: "leaseState", clock: this.#clock }];
    for (const part of parts) this.#restoration.add(part);
    return this.#restoration.finish();
  }

  /** Whether the checkpoint may have had a lease that the salvage lacks. */
  isLost(id: number): boolean {
    return id !== 0 && this.damaged.hasLease(id) && findLease(this.#tree, id) === undefined;
  }

  /** Whether one of the lost keys may belong to this lease. */
  mayLackKey(id: number): boolean {
    return this.#incomplete.hasLease(id) || this.#unlisted.hasLease(id);
  }
}
