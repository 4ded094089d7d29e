import { EngineError } from "@d-engine/core";
import type { KvStore } from "../kv-store.js";
import { describeLargestPrefixes } from "./largest-prefixes.js";
import type { ReserveShare } from "./reserve.js";
import { LEASE_BYTES, liveBytesOf, type MemorySize, memoryOf } from "./store-memory.js";

/**
 * - `ample`: there is enough free memory.
 * - `scarce`: at least 80% of the quota is used.
 * - `full`: commands that would grow the store are rejected.
 */
export type RoomLevel = "ample" | "scarce" | "full";

/** A store's memory use and quota. */
export interface RoomReading {
  readonly level: RoomLevel;
  readonly used: MemorySize;
  readonly max: MemorySize;
  /** The larger of the heap and total usage ratios; 1 means full. */
  readonly share: number;
  /** Number of commands rejected because the quota was exhausted. */
  readonly refused: number;
}

/**
 * The store's memory quota: this node's own or, while it is the leader, the smallest among the
 * members. It is enforced only on admission to the log, never at apply time, so members with
 * different quotas apply commands identically.
 *
 * A full store accepts deletes and any other command that does not grow it. It accepts all commands
 * again only once 5% of the quota is free, so that its state does not flap with each key.
 */
export class MemoryQuota {
  /** This node's own quota, which it reports to the other members. */
  readonly own: MemorySize;
  #max: MemorySize;
  #used: MemorySize = { heapBytes: 0, totalBytes: 0 };
  #level: RoomLevel = "ample";
  #refused = 0;
  #jobReserveWrites = 0;
  #seen = neverSeen;
  /** The live bytes and leases from which the reserves count. Set at their first use in a full store. */
  #reserveFrom: { general: number; readonly jobs: number; readonly leases: number } | undefined;
  /** The description of the largest prefixes, and the store's size when it was made. */
  #largest: { readonly text: string; readonly bytes: number } | undefined;

  constructor(own: MemorySize) {
    this.own = own;
    this.#max = own;
  }

  get reading(): RoomReading {
    const share = this.#share;
    return { level: this.#level, used: this.#used, max: this.#max, share, refused: this.#refused };
  }

  /** The history's share of the quota. If it could fill it, deletes would free no memory. */
  get historyBytesMax(): number {
    return Math.floor(this.#max.totalBytes * historyShare);
  }

  /** Whether commands that would grow the store must be rejected. */
  get isFull(): boolean {
    return this.#level === "full";
  }

  /** Sets the limit to the smallest of this node's quota and those in `others`. */
  shareWith(others: readonly MemorySize[]): void {
    const all = [this.own, ...others];
    this.#max = {
      heapBytes: Math.min(...all.map(({ heapBytes }) => heapBytes)),
      totalBytes: Math.min(...all.map(({ totalBytes }) => totalBytes)),
    };
    this.#updateLevel();
  }

  /** Measures the store unless it has barely changed since the last measurement. */
  see(store: KvStore): void {
    const { revision, bytes, leases } = store;
    const seen = this.#seen;
    const isNear =
      Math.abs(revision - seen.revision) < nearChanges &&
      Math.abs(leases.size - seen.leases) < nearChanges &&
      Math.abs(bytes - seen.bytes) < nearBytes;
    if (isNear) return;
    this.#measure(store);
  }

  /** Measures the store unconditionally. */
  look(store: KvStore): RoomReading {
    this.#measure(store);
    return this.reading;
  }

  #measure(store: KvStore): void {
    this.#seen = { revision: store.revision, bytes: store.bytes, leases: store.leases.size };
    // The latest revision cannot be compacted until another write follows it. If a large delete
    // counted in full, that write would be refused forever.
    this.#used = memoryOf(store, this.historyBytesMax);
    this.#updateLevel();
  }

  /** Whether a full store has room for a command that may use `share` of its reserve. */
  hasReserve(store: KvStore, share: ReserveShare): boolean {
    if (share === 0) return false;
    const liveBytes = liveBytesOf(store);
    // Writes that were in flight when the store filled up may have overshot the quota.
    const leases = store.leases.grantedCount;
    this.#reserveFrom ??= { general: liveBytes, jobs: liveBytes, leases };
    const from = this.#reserveFrom;
    const { totalBytes } = this.#max;
    const reserveBytes = Math.max(reserveBytesMin, totalBytes * reserveShare);
    // One large write can overshoot the general reserve, and no worker can start without a lease.
    if (share === "leases") return (leases - from.leases) * LEASE_BYTES < reserveBytes;
    if (typeof share === "number") return liveBytes - from.general < reserveBytes * share;
    if (this.#jobReserveUsed(liveBytes) >= (share === "jobs" ? 1 : schedulerShare)) return false;
    this.#jobReserveWrites++;
    // Jobs must leave half of the general reserve to locks.
    from.general = Math.max(from.general, liveBytes - reserveBytes / 2);
    return true;
  }

  /** How many commands the job reserve has admitted, and the fraction of it in use. @internal */
  jobReserve(store: KvStore): { readonly writes: number; readonly used: number } {
    return { writes: this.#jobReserveWrites, used: this.#jobReserveUsed(liveBytesOf(store)) };
  }

  #jobReserveUsed(liveBytes: number): number {
    const bytes = Math.max(0, liveBytes - (this.#reserveFrom?.jobs ?? liveBytes));
    return bytes / Math.max(jobReserveBytesMin, this.#max.totalBytes * jobReserveShare);
  }

  /** Throws `DISK_FULL`. Clients do not retry, since only deletes or an operator can fix it. */
  refuse(store?: KvStore): never {
    this.#refused++;
    // With authentication, the caller may not be allowed to know about the keys of others.
    const largest = store === undefined || store.auth.enabled ? "" : this.largestPrefixes(store);
    const parts = [this.toString(), "deletes and reads still work", largest];
    throw new EngineError("DISK_FULL", parts.filter(Boolean).join("; "));
  }

  /** Names the prefixes that hold the most data. Searches again once the size has changed by 5 %. */
  largestPrefixes(store: KvStore): string {
    const { bytes } = store;
    if (this.#largest === undefined || Math.abs(bytes - this.#largest.bytes) > bytes / 20)
      this.#largest = { text: describeLargestPrefixes(store.records), bytes };
    return this.#largest.text;
  }

  /** Describes the memory use and how to free space. */
  toString(): string {
    const used = this.#used;
    const max = this.#max;
    const isHeap = used.heapBytes / max.heapBytes >= used.totalBytes / max.totalBytes;
    const part = isHeap ? "heapBytes" : "totalBytes";
    const who = max[part] < this.own[part] ? "a member" : "this node";
    const what = isHeap ? "heap" : "memory";
    const more = isHeap ? "heap (node --max-old-space-size)" : "memory";
    return (
      `the store takes ${mib(used[part])} MiB of ${what}, and ${who} has room for ` +
      `${mib(max[part])}: delete keys, or give each member more ${more} or a higher store_bytes_max`
    );
  }

  get #share(): number {
    const { heapBytes, totalBytes } = this.#used;
    return Math.max(heapBytes / this.#max.heapBytes, totalBytes / this.#max.totalBytes);
  }

  #updateLevel(): void {
    const share = this.#share;
    const staysFull = this.#level === "full" && share > fullUntil;
    const staysScarce = this.#level !== "ample" && share > scarceUntil;
    if (share >= 1 || staysFull) this.#level = "full";
    else this.#level = share >= scarceFrom || staysScarce ? "scarce" : "ample";
    if (this.#level !== "full") this.#reserveFrom = this.#largest = undefined;
  }
}

const neverSeen = { revision: Number.NEGATIVE_INFINITY, bytes: 0, leases: 0 };

const historyShare = 1 / 4;
const reserveShare = 0.01;
const reserveBytesMin = 1024 * 1024;
/** A job takes over 1,000 bytes and grows by less than half of that, so workers stay below this. */
const jobReserveShare = 0.5;
const jobReserveBytesMin = 32 * 1024 * 1024;
/** Schedulers add jobs only while less than this fraction of the job reserve is in use. */
const schedulerShare = 1 / 16;

const fullUntil = 0.95;
const scarceFrom = 0.8;
const scarceUntil = 0.75;

/** Changes smaller than this are negligible next to the reserve, and trigger no measurement. */
const nearChanges = 64;
const nearBytes = 256 * 1024;

function mib(bytes: number): number {
  return Math.round(bytes / 2 ** 20);
}
