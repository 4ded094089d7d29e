import type { KvView } from "../../store/kv/kv-view.ts";
import { type Lease, visibleLease } from "../../store/kv/leases/lease.ts";

type LeaseView = KvView["state"]["leases"];

export interface NumberedLease {
  /** The lease's ID in the etcd file, as an unsigned number. */
  readonly number: bigint;
  readonly lease: Lease;
}

/** The first native ID of the implicit leases, which is also the lowest unsigned alias. */
const firstImplicit = 2n ** 52n;
/** Leases to pass over between two yields. */
const partLeases = 512;

/**
 * The IDs that leases have in an etcd file: the alias if there is one, and otherwise the native ID.
 *
 * An alias may equal the native ID of an implicit lease, as it does after an import of our own
 * export. The implicit leases then move up together, to the first range that has no alias.
 */
export class LeaseNumbers {
  readonly #leases: LeaseView;
  /** The distance by which the implicit leases have moved. */
  readonly #shift: bigint;

  private constructor(leases: LeaseView, shift: bigint) {
    this.#leases = leases;
    this.#shift = shift;
  }

  static *plan(leases: LeaseView): Generator<undefined, LeaseNumbers, undefined> {
    const implicitCount = BigInt(leases.clock.ownLeases);
    let first = firstImplicit;
    let passed = 0;
    for (const { number } of aliased(leases)) {
      if (number >= first + implicitCount) break;
      first = number + 1n;
      if (++passed % partLeases === 0) yield;
    }
    return new LeaseNumbers(leases, first - firstImplicit);
  }

  /** Returns the ID in the file for a record's lease, unless that is the native ID. */
  aliasOf(id: number): bigint | undefined {
    if (id === 0) return undefined;
    if (visibleLease(id) !== 0) return this.#leases.aliasOf?.(id);
    return this.#shift === 0n ? undefined : BigInt(id) + this.#shift;
  }

  /**
   * Yields the leases by number, merging the order of native IDs with that of aliases. Yields
   * `undefined` now and then while it passes over leases, so that the caller can pause.
   */
  *inOrder(): Generator<NumberedLease | undefined, void> {
    const aliases = aliased(this.#leases);
    let next = aliases.next();
    let passed = 0;
    for (const lease of this.#leases.leases()) {
      if (lease.alias !== undefined) {
        if (++passed % partLeases === 0) yield;
        continue;
      }
      const number = BigInt(lease.id) + (lease.own ? this.#shift : 0n);
      for (; !next.done && next.value.number < number; next = aliases.next()) yield next.value;
      yield { number, lease };
    }
    for (; !next.done; next = aliases.next()) yield next.value;
  }
}

function* aliased(leases: LeaseView): Generator<NumberedLease, void> {
  for (const lease of leases.aliasedLeases?.() ?? []) {
    yield { number: BigInt.asUintN(64, lease.alias!), lease };
  }
}
