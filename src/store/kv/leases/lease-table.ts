import { invariant } from "../../../base/invariant.ts";
import type { ExpireCommand, LeaseDeadline } from "../../../wire/codec/kv-command.ts";
import { numberKey } from "../pages/bytes.ts";
import { Forest } from "../pages/forest.ts";
import type { Tree } from "../pages/tree.ts";
import { TreeRecords } from "../records/tree-records.ts";
import type { WriteRefusal } from "../write-outcome.ts";
import { EXPIRE_BYTES_MAX, EXPIRE_KEYS_MAX, EXPIRE_LEASES_MAX } from "./bounds.ts";
import {
  keysMaxOf,
  type Lease,
  type LeaseOptions,
  OWN_LEASE_IDS_FROM,
  visibleLease,
} from "./lease.ts";
import { type EndedLease, LeaseAliases } from "./lease-aliases.ts";
import {
  Deadlines,
  findLease,
  LeaseKeys,
  leasesFrom,
  leasesWithIds,
  putLease,
  removeCell,
} from "./lease-trees.ts";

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
  /** The leases that have an alias, in the order of their aliases as unsigned numbers. */
  aliasedLeases?(): Iterable<Lease>;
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
 * Leases, their deadlines and their keys are in trees, because every key with a TTL has a lease.
 *
 * Invariant: each lease is in the deadline tree of its clock. An implicit (`own`) lease has exactly
 * one key, except between its grant and `attach`.
 */
export class LeaseTable {
  /** Only a restoration uses these directly. */
  readonly keys: LeaseKeys;
  readonly aliases: LeaseAliases;
  /** The latest revisions that this process has seen expiry make. They are not part of the state. */
  readonly expiries = new Set<number>();

  readonly #records: TreeRecords;
  readonly #byId: Tree;
  readonly #byDeadline: Deadlines;
  readonly #byWallDeadline: Deadlines;
  /** Recently used leases of clients. Every lock would otherwise read and count its lease. */
  readonly #recent = new Map<number, RecentLease>();
  #nowMs = 0;
  #ownLeases = 0;
  #grantedCount: number;

  /** Creates the table of the leases in `forest`. */
  constructor({ trees } = new Forest()) {
    this.keys = new LeaseKeys(trees.leaseKeys);
    this.aliases = new LeaseAliases(trees.aliases);
    this.#records = new TreeRecords(trees.records);
    this.#byId = trees.leases;
    this.#byDeadline = new Deadlines(trees.deadlines);
    this.#byWallDeadline = new Deadlines(trees.wallDeadlines);
    this.#grantedCount = trees.leases.rank(numberKey(OWN_LEASE_IDS_FROM));
  }

  restoreClock({ nowMs, ownLeases }: LeaseClock): void {
    this.#nowMs = nowMs;
    this.#ownLeases = ownLeases;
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
    return this.#grantedCount;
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
    return id < OWN_LEASE_IDS_FROM ? this.granted(id) : findLease(this.#byId, id);
  }

  /** Like `get`, but hides implicit leases, which clients cannot use. */
  granted(id: number): Lease | undefined {
    return this.#recentLease(id)?.lease;
  }

  /** Resolves a command's lease reference, an ID or an alias, to an ID. */
  idOf(id: number, alias: bigint | undefined): number {
    return alias === undefined ? id : (this.aliases.idOf(alias) ?? NO_LEASE);
  }

  /** A lease's ID for etcd clients, even after it has ended. 0 for an implicit lease or none. */
  aliasOf(id: number): bigint {
    const visible = BigInt(visibleLease(id));
    if (this.hasNoAliases) return visible;
    const lease = this.granted(id);
    return (lease === undefined ? this.aliases.endedAlias(id) : lease.alias) ?? visible;
  }

  /** Whether no lease has an alias, so etcd clients see only native IDs. */
  get hasNoAliases(): boolean {
    return this.aliases.isEmpty;
  }

  /** Drops the aliases of ended leases that only events before this revision refer to. */
  compact(oldestEventRevision: number): void {
    this.aliases.compact(oldestEventRevision);
  }

  /** Yields the IDs of client leases in ascending order. */
  *grantedIds(): Generator<number> {
    for (const { id, own } of leasesFrom(this.#byId, 0)) {
      if (own) return;
      yield id;
    }
  }

  /** Returns up to `countMax` client leases with an ID above `afterId`, in ascending order. */
  grantedAfter(afterId: number, countMax: number): readonly Lease[] {
    const leases: Lease[] = [];
    for (const lease of leasesFrom(this.#byId, afterId + 1)) {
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
    invariant(!putLease(this.#byId, lease), () => `lease ${lease.id} was added twice`);
    this.#deadlinesOf(lease).add(lease);
    if (!lease.own) this.#grantedCount++;
    if (lease.alias !== undefined) this.aliases.add(lease.alias, lease.id);
  }

  /** Renews a lease for its full TTL from now, even if its deadline has passed. */
  keepAlive(lease: Lease): Lease {
    const renewed = { ...lease, deadlineMs: this.#deadline(lease.ttlMs) };
    this.#byDeadline.remove(lease);
    this.#byDeadline.add(renewed);
    this.#recentLease(lease.id)!.lease = renewed;
    putLease(this.#byId, renewed);
    return renewed;
  }

  /** Removes a lease that has no keys left. `revision` is the current store revision. */
  remove(id: number, revision: number): void {
    const lease = this.get(id);
    invariant(lease !== undefined, () => `removing lease ${id}, which does not exist`);
    invariant(this.keyCount(id) === 0, () => `removing lease ${id}, which has keys`);
    this.#remove(lease);
    if (!lease.own) this.#grantedCount--;
    this.#recent.delete(id);
    const { alias } = lease;
    if (alias !== undefined) this.aliases.end({ revision, id, alias });
  }

  /** Attaches a key to the lease that its record names. Does nothing if it is already attached. */
  attach(id: number, key: string): void {
    const recent = this.#recentLease(id);
    const lease = recent?.lease ?? this.get(id);
    invariant(lease !== undefined, () => `attaching a key to lease ${id}, which does not exist`);
    this.#deadlinesOf(lease).bounds.lower(key, lease.deadlineMs);
    if (!this.keys.add(id, key) || recent === undefined) return;
    invariant(++recent.keys <= keysMaxOf(recent.lease), "a lease has too many keys");
  }

  /**
   * Detaches a key that was deleted or whose lease changed. An implicit lease is removed with its
   * key, so that its deadline cannot expire a later value of that key.
   */
  detach(id: number, key: string): void {
    const recent = this.#recentLease(id);
    this.keys.delete(id, key);
    if (recent === undefined) this.#remove(this.get(id)!);
    else recent.keys--;
  }

  keyCount(id: number): number {
    return id < OWN_LEASE_IDS_FROM ? (this.#recentLease(id)?.keys ?? 0) : this.keys.count(id);
  }

  /** Whether `holds` is true for every key of the lease. */
  everyKey(id: number, holds: (key: string) => boolean): boolean {
    for (const key of this.keys.of(id)) if (!holds(key)) return false;
    return true;
  }

  /** Returns a lease's keys in byte order. */
  keysOf(id: number): readonly string[] {
    return [...this.keys.of(id)];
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
    const added = new Set(keys.filter((key) => !this.keys.has(id, key))).size;
    if (count + added <= keysMax) return undefined;
    const message =
      `lease ${id} has ${count} keys, and ${added} more would exceed ${keysMax}; ` +
      "grant another lease for them";
    return { code: "INVALID_REQUEST", message };
  }

  /** The earliest lease deadline; `undefined` if there are no leases. */
  get nextDeadlineMs(): number | undefined {
    return this.#byDeadline.nextMs;
  }

  /** The earliest wall-clock deadline, in Unix milliseconds, if there is one. */
  get nextWallDeadlineMs(): number | undefined {
    return this.#byWallDeadline.nextMs;
  }

  /** Whether there is a wall-clock deadline, or one that cluster time has passed. @internal */
  get mayHaveOverdue(): boolean {
    const { nextMs } = this.#byDeadline;
    return (
      this.#byWallDeadline.nextMs !== undefined || (nextMs !== undefined && nextMs < this.nowMs)
    );
  }

  /** The deadlines in wall-clock time, or those in cluster time. @internal */
  deadlinesOn(wallClock: boolean): Deadlines {
    return wallClock ? this.#byWallDeadline : this.#byDeadline;
  }

  /** Yields the wall-clock deadlines up to `wallMs` in order, starting after `after`. */
  dueByWallClock(wallMs: number, after?: LeaseDeadline): Generator<LeaseDeadline> {
    return this.#byWallDeadline.due(wallMs, after);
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
    return this.expiryOf(this.#byDeadline.due(nowMs, after), leasesMax, keysMax);
  }

  /** Builds the command that expires as many of the first `due` leases as fit. @internal */
  expiryOf(
    due: Iterable<LeaseDeadline>,
    leasesMax = EXPIRE_LEASES_MAX,
    keysMax = EXPIRE_KEYS_MAX,
  ): ExpireCommand | undefined {
    const leases: LeaseDeadline[] = [];
    let keys = 0;
    let bytes = 0;
    const fits = (key: string): boolean => {
      bytes += key.length + (this.#records.parts(key)?.valueBytes ?? 0);
      return ++keys <= keysMax && bytes <= EXPIRE_BYTES_MAX;
    };
    for (const { id, deadlineMs } of due) {
      const isFull = !this.everyKey(id, fits);
      if (!isFull || leases.length === 0) leases.push({ id, deadlineMs });
      if (isFull || leases.length === leasesMax) break;
    }
    return leases.length === 0 ? undefined : { kind: "expire", leases };
  }

  /** Returns an immutable view of the leases. */
  view(): LeaseView {
    const tree = this.#byId.frozen();
    const aliasedIds = this.aliases.liveView();
    const endedLeases = this.aliases.view();
    return {
      clock: { nowMs: this.#nowMs, ownLeases: this.#ownLeases },
      leases: () => leasesFrom(tree, 0),
      aliasedLeases: () => leasesWithIds(tree, aliasedIds()),
      endedLeases,
      aliasOf: (id) => findLease(tree, id)?.alias,
      get: (id) => findLease(tree, id),
      nextWallDeadlineMs: this.nextWallDeadlineMs,
    };
  }

  #recentLease(id: number): RecentLease | undefined {
    if (id >= OWN_LEASE_IDS_FROM) return undefined;
    let recent = this.#recent.get(id);
    if (recent !== undefined) return recent;
    const lease = findLease(this.#byId, id);
    if (lease === undefined) return undefined;
    if (this.#recent.size === recentMax) this.#recent.clear();
    recent = { lease, keys: this.keys.count(id) };
    this.#recent.set(id, recent);
    return recent;
  }

  #remove(lease: Lease): void {
    removeCell(this.#byId, numberKey(lease.id), "a lease");
    this.#deadlinesOf(lease).remove(lease);
  }

  #deadlinesOf(lease: Lease): Deadlines {
    return this.deadlinesOn(lease.wallClock === true);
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

interface RecentLease {
  lease: Lease;
  keys: number;
}

/** The recent leases are all forgotten at this number. */
const recentMax = 4_096;
