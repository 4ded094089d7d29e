import { BTree } from "../btree.ts";
import { numberKey } from "../pages/bytes.ts";
import type { Tree } from "../pages/tree.ts";
import type { TreeReader } from "../pages/tree-reader.ts";
import { ENDED_ALIASES_MAX } from "./bounds.ts";
import { aliasHalves, putNumbers, removeCell } from "./lease-trees.ts";

/** An ended lease that had an alias. */
export interface EndedLease {
  /** The store revision when the lease ended. No later event refers to it. */
  readonly revision: number;
  readonly id: number;
  readonly alias: bigint;
}

/**
 * Maps the lease IDs chosen by etcd clients (any signed 64-bit number) to native IDs (1 to 2^52 -
 * 1). Records and events use native IDs, so an alias outlives its lease until the events that may
 * refer to it are compacted.
 */
export class LeaseAliases {
  /** Native IDs of the live leases, by alias. */
  readonly #ids: Tree;
  readonly #ended = new BTree<Omit<EndedLease, "alias">, EndedLease>(undefined, compareEnded);
  readonly #endedById = new Map<number, bigint>();

  constructor(ids: Tree) {
    this.#ids = ids;
  }

  /** Whether there are no aliases, live or ended. */
  get isEmpty(): boolean {
    return this.#ids.size === 0 && this.#endedById.size === 0;
  }

  /** Returns the ID of the live lease with this alias. */
  idOf(alias: bigint): number | undefined {
    return this.#ids.find(aliasKey(alias))?.varint();
  }

  /** Returns the alias of an ended lease. */
  endedAlias(id: number): bigint | undefined {
    return this.#endedById.get(id);
  }

  add(alias: bigint, id: number): void {
    putNumbers(this.#ids, aliasKey(alias), [id]);
  }

  /**
   * Marks a lease as ended. Beyond `ENDED_ALIASES_MAX`, the oldest alias is dropped, and that
   * lease's events show the native ID instead.
   */
  end(ended: EndedLease): void {
    removeCell(this.#ids, aliasKey(ended.alias), "an alias");
    this.addEnded(ended);
    const oldest = this.#ended.size > ENDED_ALIASES_MAX ? this.#ended.minKey() : undefined;
    if (oldest !== undefined) this.#forget(oldest);
  }

  addEnded(ended: EndedLease): void {
    this.#ended.set(ended, ended);
    this.#endedById.set(ended.id, ended.alias);
  }

  /** Drops the aliases that only events before this revision can refer to. */
  compact(oldestEventRevision: number): void {
    let oldest = this.#ended.minKey();
    while (oldest !== undefined && oldest.revision < oldestEventRevision) {
      this.#forget(oldest);
      oldest = this.#ended.minKey();
    }
  }

  /** Returns an immutable view of the live leases' IDs, in the order of their unsigned aliases. */
  liveView(): () => Iterable<number> {
    const tree = this.#ids.frozen();
    return () => idsIn(tree);
  }

  /** Returns an immutable view of the ended leases. */
  view(): () => Iterable<EndedLease> {
    const tree = this.#ended.clone();
    return () => tree.values();
  }

  #forget(ended: Omit<EndedLease, "alias">): void {
    this.#ended.delete(ended);
    this.#endedById.delete(ended.id);
  }
}

function* idsIn(tree: TreeReader): Generator<number, void> {
  for (const cell of tree.cellsFrom("")) yield cell.varint();
}

function compareEnded(a: Omit<EndedLease, "alias">, b: Omit<EndedLease, "alias">): number {
  return a.revision - b.revision || a.id - b.id;
}

function aliasKey(alias: bigint): string {
  return aliasHalves(alias).map(numberKey).join("");
}
