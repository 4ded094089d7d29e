import type { ExpireCommand, LeaseDeadline } from "@d-engine/codec";
import { invariant } from "@d-engine/core";
import { BTree } from "../btree.js";
import type { WriteRefusal } from "../write-outcome.js";
import { EXPIRE_KEYS_MAX, EXPIRE_LEASES_MAX } from "./bounds.js";
import {
  compareDeadlines,
  keysMaxOf,
  type Lease,
  type LeaseOptions,
  OWN_LEASE_IDS_FROM,
  visibleLease,
} from "./lease.js";
import { type EndedLease, LeaseAliases } from "./lease-aliases.js";
import { LeaseKeys } from "./lease-keys.js";

/** The table's state other than the leases and derived data. */
export interface LeaseClock {
  /** The state machine's time: the latest applied timestamp. */
  readonly nowMs: number;
  /** Number of implicit (`own`) leases ever created. */
  readonly ownLeases: number;
}

/** An immutable view of the leases. */
export interface LeaseView {
  readonly clock: LeaseClock;
  /** All leases in ID order, including implicit ones. */
  leases(): Iterable<Lease>;
  /** Ended leases that had an alias and that events may still refer to. */
  endedLeases?(): Iterable<EndedLease>;
  /** Returns a live lease's alias, if it has one. */
  aliasOf?(id: number): bigint | undefined;
  get?(id: number): Lease | undefined;
  readonly nextWallDeadlineMs?: number | undefined;
}

/**
 * The store's leases, their clock, and the keys attached to each.
 *
 * A lease ends only through a command, never by time alone, so all replicas agree. Only a
 * keep-alive moves a deadline; a leader change or restart by itself never changes one.
 *
 * Leases are immutable values in a copy-on-write B+tree, so a view takes microseconds and later
 * writes copy only the nodes they touch. Keys and the deadline order are derived and are not part
 * of a view.
 *
 * Invariant: each lease is in the deadline tree of its clock. An implicit (`own`) lease has exactly
 * one key, except between its grant and `attach`.
 */
export class LeaseTable {
  readonly #byId = new BTree<number, Lease>(undefined, compareIds);
  readonly #byDeadline = new BTree<LeaseDeadline, undefined>(undefined, compareDeadlines);
  readonly #byWallDeadline = new BTree<LeaseDeadline, undefined>(undefined, compareDeadlines);
  readonly #keys: LeaseKeys;
  readonly #aliases: LeaseAliases;
  #nowMs: number;
  #ownLeases: number;
  #ownCount = 0;

  /** Creates an empty table. When restoring a snapshot, pass the keys of its leases. */
  constructor(
    clock: LeaseClock = { nowMs: 0, ownLeases: 0 },
    keys = new LeaseKeys(),
    aliases = new LeaseAliases(),
  ) {
    this.#nowMs = clock.nowMs;
    this.#ownLeases = clock.ownLeases;
    this.#keys = keys;
    this.#aliases = aliases;
  }

  /** The highest timestamp so far, which is a lower bound on cluster time. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of leases, including implicit ones. */
  get size(): number {
    return this.#byId.size;
  }

  /** The number of leases granted to clients. */
  get grantedCount(): number {
    return this.#byId.size - this.#ownCount;
  }

  /** The number of keys that expire at a wall-clock time. */
  get wallClockCount(): number {
    return this.#byWallDeadline.size;
  }

  /** Advances the clock to a command's timestamp. An older timestamp is ignored. */
  advance(stampMs: number): void {
    if (stampMs > this.#nowMs) this.#nowMs = stampMs;
  }

  get(id: number): Lease | undefined {
    return this.#byId.get(id);
  }

  /** Like `get`, but hides implicit leases, which clients cannot use. */
  granted(id: number): Lease | undefined {
    return id < OWN_LEASE_IDS_FROM ? this.#byId.get(id) : undefined;
  }

  /** Resolves a command's lease reference, an ID or an alias, to an ID. */
  idOf(id: number, alias: bigint | undefined): number {
    return alias === undefined ? id : (this.#aliases.idOf(alias) ?? NO_LEASE);
  }

  /** A lease's ID for etcd clients, even after it has ended. 0 for an implicit lease or none. */
  aliasOf(id: number): bigint {
    const visible = BigInt(visibleLease(id));
    if (this.hasNoAliases) return visible;
    const lease = this.#byId.get(id);
    return (lease === undefined ? this.#aliases.endedAlias(id) : lease.alias) ?? visible;
  }

  /** Whether no lease has an alias, so etcd clients see only native IDs. */
  get hasNoAliases(): boolean {
    return this.#aliases.isEmpty;
  }

  /** Drops the aliases of ended leases that only events before this revision refer to. */
  compact(oldestEventRevision: number): void {
    this.#aliases.compact(oldestEventRevision);
  }

  /** Yields the IDs of client leases in ascending order. */
  *grantedIds(): Generator<number> {
    for (const id of this.#byId.keys()) {
      if (id >= OWN_LEASE_IDS_FROM) return;
      yield id;
    }
  }

  /** Returns up to `countMax` client leases with an ID above `afterId`, in ascending order. */
  grantedAfter(afterId: number, countMax: number): readonly Lease[] {
    const leases: Lease[] = [];
    for (const lease of this.#byId.values(afterId + 1)) {
      if (lease.own || leases.length === countMax) break;
      leases.push(lease);
    }
    return leases;
  }

  /** Adds a new lease whose TTL starts now. The ID must be unused. */
  grant(id: number, ttlMs: number, session: boolean, others: LeaseOptions = {}): Lease {
    invariant(id >= 1 && id < OWN_LEASE_IDS_FROM, () => `granting lease ${id}`);
    const deadlineMs = this.#deadline(ttlMs);
    const lease = { id, ttlMs, deadlineMs, session, own: false, ...others };
    this.add(lease);
    return lease;
  }

  /** Adds the implicit lease of a put with a TTL. The caller must `attach` its key next. */
  grantOwn(ttlMs: number): Lease {
    const id = OWN_LEASE_IDS_FROM + this.#ownLeases++;
    const lease = { id, ttlMs, deadlineMs: this.#deadline(ttlMs), session: false, own: true };
    this.add(lease);
    return lease;
  }

  /** Like `grantOwn`, for a put that expires at a Unix time. */
  grantUntil(deadlineMs: number): Lease {
    const id = OWN_LEASE_IDS_FROM + this.#ownLeases++;
    const lease: Lease = { id, ttlMs: 0, deadlineMs, session: false, own: true, wallClock: true };
    this.add(lease);
    return lease;
  }

  /** Adds a lease unchanged, as when restoring a snapshot. */
  add(lease: Lease): void {
    invariant(this.#byId.set(lease.id, lease), () => `lease ${lease.id} was added twice`);
    this.#deadlinesOf(lease).set(lease, undefined);
    if (lease.own) this.#ownCount++;
    if (lease.alias !== undefined) this.#aliases.add(lease.alias, lease.id);
  }

  /** Renews a lease for its full TTL from now, even if its deadline has passed. */
  keepAlive(lease: Lease): Lease {
    const renewed = { ...lease, deadlineMs: this.#deadline(lease.ttlMs) };
    this.#byDeadline.delete(lease);
    this.#byDeadline.set(renewed, undefined);
    this.#byId.set(lease.id, renewed);
    return renewed;
  }

  /** Removes a lease that has no keys left. `revision` is the current store revision. */
  remove(id: number, revision: number): void {
    const lease = this.#byId.get(id);
    invariant(lease !== undefined, () => `removing lease ${id}, which does not exist`);
    invariant(this.keyCount(id) === 0, () => `removing lease ${id}, which has keys`);
    this.#byId.delete(id);
    this.#deadlinesOf(lease).delete(lease);
    if (lease.own) this.#ownCount--;
    const { alias } = lease;
    if (alias !== undefined) this.#aliases.end({ revision, id, alias });
  }

  /** Attaches a key to the lease that its record names. Does nothing if it is already attached. */
  attach(id: number, key: string): void {
    const lease = this.#byId.get(id);
    invariant(lease !== undefined, () => `attaching a key to lease ${id}, which does not exist`);
    this.#keys.add(id, key);
    invariant(this.keyCount(id) <= keysMaxOf(lease), "a lease has too many keys");
  }

  /**
   * Detaches a key that was deleted or whose lease changed. An implicit lease is removed with its
   * key, so that its deadline cannot expire a later value of that key.
   */
  detach(id: number, key: string): void {
    this.#keys.delete(id, key);
    if (this.#byId.get(id)?.own === true) this.remove(id, 0);
  }

  keyCount(id: number): number {
    return this.#keys.count(id);
  }

  /** Whether `holds` is true for every key of the lease, checked in no particular order. */
  everyKey(id: number, holds: (key: string) => boolean): boolean {
    return this.#keys.every(id, holds);
  }

  /** Returns a lease's keys in byte order. */
  keysOf(id: number): readonly string[] {
    return this.#keys.sorted(id);
  }

  /**
   * Returns why `keys` cannot all be attached to a client's lease, or `undefined` if they can. Call
   * this before the command changes anything.
   */
  attachRefusal(id: number, keys: readonly string[]): WriteRefusal | undefined {
    const lease = this.granted(id);
    if (lease === undefined) return leaseNotFound(id);
    const keysMax = keysMaxOf(lease);
    const count = this.keyCount(id);
    // Most leases are far below the limit, so the lookups can be skipped.
    if (count + keys.length <= keysMax) return undefined;
    const added = new Set(keys.filter((key) => !this.#keys.has(id, key))).size;
    if (count + added <= keysMax) return undefined;
    const message =
      `lease ${id} has ${count} keys, and ${added} more would exceed ${keysMax}; ` +
      "grant another lease for them";
    return { code: "INVALID_REQUEST", message };
  }

  /** The earliest lease deadline; `undefined` if there are no leases. */
  get nextDeadlineMs(): number | undefined {
    return this.#byDeadline.minKey()?.deadlineMs;
  }

  /** The earliest wall-clock deadline, in Unix milliseconds, if there is one. */
  get nextWallDeadlineMs(): number | undefined {
    return this.#byWallDeadline.minKey()?.deadlineMs;
  }

  /** Yields the wall-clock deadlines up to `wallMs` in order, starting after `after`. */
  *dueByWallClock(wallMs: number, after?: LeaseDeadline): Generator<LeaseDeadline> {
    for (const { id, deadlineMs } of this.#byWallDeadline.keys(after)) {
      if (deadlineMs > wallMs) return;
      if (id !== after?.id) yield { id, deadlineMs };
    }
  }

  /**
   * Builds the command that expires the leases due at `nowMs`, in (deadline, ID) order. It lists as
   * many leases as the limits allow, and always at least one, even if that lease has too many keys.
   * To get the rest without waiting, call again with the last listed lease as `after`.
   */
  expiredAt(
    nowMs: number,
    leasesMax = EXPIRE_LEASES_MAX,
    keysMax = EXPIRE_KEYS_MAX,
    after?: LeaseDeadline,
  ): ExpireCommand | undefined {
    const leases: LeaseDeadline[] = [];
    let keys = 0;
    for (const { id, deadlineMs } of this.#byDeadline.keys(after)) {
      if (deadlineMs > nowMs || leases.length === leasesMax) break;
      if (deadlineMs === after?.deadlineMs && id === after.id) continue;
      keys += this.keyCount(id);
      if (keys > keysMax && leases.length > 0) break;
      leases.push({ id, deadlineMs });
    }
    return leases.length === 0 ? undefined : { kind: "expire", leases };
  }

  /** Returns an immutable view of the leases. */
  view(): LeaseView {
    const tree = this.#byId.clone();
    const endedLeases = this.#aliases.view();
    return {
      clock: { nowMs: this.#nowMs, ownLeases: this.#ownLeases },
      leases: () => tree.values(),
      endedLeases,
      aliasOf: (id) => tree.get(id)?.alias,
      get: (id) => tree.get(id),
      nextWallDeadlineMs: this.nextWallDeadlineMs,
    };
  }

  #deadlinesOf(lease: Lease): BTree<LeaseDeadline, undefined> {
    return lease.wallClock ? this.#byWallDeadline : this.#byDeadline;
  }

  #deadline(ttlMs: number): number {
    const deadlineMs = this.#nowMs + ttlMs;
    invariant(Number.isSafeInteger(deadlineMs), () => `invalid deadline ${deadlineMs}`);
    return deadlineMs;
  }
}

/** An ID that never matches a client's lease. */
const NO_LEASE = Number.MAX_SAFE_INTEGER;

/** The refusal for an unknown lease, including ended and implicit ones. */
export function leaseNotFound(id: number): WriteRefusal {
  return {
    code: "LEASE_NOT_FOUND",
    message: `lease ${id} does not exist: it was never granted, or it was revoked or has expired; grant another one`,
  };
}

function compareIds(a: number, b: number): number {
  return a - b;
}
