import { EngineError } from "../../../base/errors.ts";
import type { KvStore } from "../kv-store.ts";
import type { DiskReserve } from "./disk-reserve.ts";
import { describeLargestPrefixes } from "./largest-prefixes.ts";
import type { ReserveShare } from "./reserve.ts";
import { LEASE_BYTES, liveBytesOf, type MemorySize, memoryOf } from "./store-memory.ts";

/**
 * - `ample`: there is enough free space.
 * - `scarce`: at least 80% of the quota is used, or the disk has less than twice its reserve free.
 * - `full`: commands that would grow the store are rejected.
 */
export type RoomLevel = "ample" | "scarce" | "full";

/** A store's estimated size and its limit. */
export interface RoomReading {
  readonly level: RoomLevel;
  readonly used: MemorySize;
  /** The quota, or else the store's size plus the free disk space above the reserve. */
  readonly max: MemorySize;
  /** The source of `max`. It is `memory` only for a store without a disk. */
  readonly limitedBy: "disk" | "quota" | "memory";
  /** The larger of the heap and total usage ratios; 1 means full. */
  readonly share: number;
  /** Number of commands rejected because the quota was exhausted. */
  readonly refused: number;
}

/**
 * The limit on a store's size: the smallest quota among the members, and the free space on this
 * node's disk. It is enforced only on admission to the log, never at apply time, so members with
 * different quotas apply commands identically.
 *
 * A full store accepts deletes and any other command that does not grow it. It accepts all commands
 * again only once 5% of the quota is free, so that its state does not flap with each key.
 */
export class MemoryQuota {
  /** This node's own quota, which it reports to the other members. */
  readonly own: MemorySize;
  /** Absent for a store in memory. @internal */
  readonly disk: DiskReserve | undefined;
  #max: MemorySize;
  #used: MemorySize = { heapBytes: 0, totalBytes: 0 };
  /** The level by the quota alone. */
  #quotaLevel: RoomLevel = "ample";
  #isDiskScarce = false;
  #wasDiskFull = false;
  #refused = 0;
  #jobReserveWrites = 0;
  #seen = neverSeen;
  /** The live bytes and leases from which the reserves count. Set at their first use in a full store. */
  #reserveFrom: { general: number; readonly jobs: number; readonly leases: number } | undefined;
  /** The description of the largest prefixes, and the store's size when it was made. */
  #largest: { readonly text: string; readonly bytes: number } | undefined;

  constructor(own: MemorySize, disk?: DiskReserve) {
    this.own = own;
    this.disk = disk;
    this.#max = own;
  }

  get reading(): RoomReading {
    const used = this.#used;
    const limitedBy = this.#limitedBy;
    const max = limitedBy === "disk" ? this.#diskMax : this.#max;
    const share = shareOf(used, max);
    return { level: this.#level, used, max, limitedBy, share, refused: this.#refused };
  }

  /** The history's share of the limit. If it could fill it, deletes would free no space. */
  get historyBytesMax(): number {
    // Page files may take twice the size of their contents.
    const diskBytes = (this.disk?.sizeBytes ?? Number.POSITIVE_INFINITY) / 2;
    return Math.floor(Math.min(this.#max.totalBytes, diskBytes) * historyShare);
  }

  /** Whether the quota is used up, so that commands that would grow the store must be rejected. */
  get isFull(): boolean {
    return this.#quotaLevel === "full";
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
    this.#followDisk();
    const liveBytes = liveBytesOf(store);
    // Writes that were in flight when the store filled up may have overshot the quota.
    const leases = store.leases.grantedCount;
    this.#reserveFrom ??= { general: liveBytes, jobs: liveBytes, leases };
    const from = this.#reserveFrom;
    const reserveBytes = this.#reserveBytes("general");
    // One large write can overshoot the general reserve, and no worker can start without a lease.
    if (share === "leases") return (leases - from.leases) * LEASE_BYTES < reserveBytes;
    if (typeof share === "number") return liveBytes - from.general < reserveBytes * share;
    const usedMax = share === "jobs" ? 1 : share === "schedulers" ? schedulerShare : share.ofJobs;
    if (this.#jobReserveUsed(liveBytes) >= usedMax) return false;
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
    return bytes / this.#reserveBytes("jobs");
  }

  #reserveBytes(kind: keyof typeof reserves): number {
    const { bytesMin, ofQuota, ofDiskReserve } = reserves[kind];
    const bytes = Math.max(bytesMin, this.#max.totalBytes * ofQuota);
    return this.disk?.isFull ? Math.min(bytes, this.disk.reserveBytes * ofDiskReserve) : bytes;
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

  /** Describes the limit that is nearest, and how to get more space. */
  toString(): string {
    const limitedBy = this.#limitedBy;
    if (limitedBy === "disk") return describeDisk(this.disk!);
    const used = this.#used;
    const max = this.#max;
    const isHeap = used.heapBytes / max.heapBytes >= used.totalBytes / max.totalBytes;
    const part = isHeap ? "heapBytes" : "totalBytes";
    const who = max[part] < this.own[part] ? "a member" : "this node";
    if (limitedBy === "quota") {
      return (
        `the store takes ${mib(used[part])} MiB, and ${who} has a quota of ${mib(max[part])} MiB: ` +
        `delete keys, or raise store_bytes_max on each member`
      );
    }
    const what = isHeap ? "heap" : "memory";
    const more = isHeap ? "heap (node --max-old-space-size)" : "memory";
    return (
      `the store takes ${mib(used[part])} MiB of ${what}, and ${who} has room for ` +
      `${mib(max[part])}: delete keys, or give each member more ${more} or a higher store_bytes_max`
    );
  }

  get #level(): RoomLevel {
    if (this.disk?.isFull) return "full";
    return this.#quotaLevel === "ample" && this.#isDiskScarce ? "scarce" : this.#quotaLevel;
  }

  get #limitedBy(): RoomReading["limitedBy"] {
    const { disk } = this;
    if (disk === undefined) return "memory";
    if (disk.isFull) return "disk";
    if (this.#quotaLevel !== "ample" || disk.reading === undefined) return "quota";
    const { heapBytes, totalBytes } = this.#max;
    const isNearer = this.#diskMax.totalBytes < Math.min(heapBytes, totalBytes);
    return isNearer || this.#isDiskScarce ? "disk" : "quota";
  }

  /** The size at which the store would have used up the disk's headroom. */
  get #diskMax(): MemorySize {
    const bytes = Math.max(1, this.#used.totalBytes + this.disk!.headroomBytes);
    return { heapBytes: bytes, totalBytes: bytes };
  }

  #updateLevel(): void {
    const share = shareOf(this.#used, this.#max);
    const staysFull = this.#quotaLevel === "full" && share > fullUntil;
    const staysScarce = this.#quotaLevel !== "ample" && share > scarceUntil;
    if (share >= 1 || staysFull) this.#quotaLevel = "full";
    else this.#quotaLevel = share >= scarceFrom || staysScarce ? "scarce" : "ample";
    this.#followDisk();
    if (this.#level !== "full") this.#reserveFrom = this.#largest = undefined;
  }

  #followDisk(): void {
    const { disk } = this;
    if (disk === undefined) return;
    // The reserves of a full disk are smaller than those of a quota, so their count starts again.
    if (disk.isFull && !this.#wasDiskFull) this.#reserveFrom = undefined;
    this.#wasDiskFull = disk.isFull;
    // Other programs' files count only through the headroom, so a small store on a large disk that
    // is mostly taken does not warn.
    const [from, factor] = this.#isDiskScarce ? [scarceUntil, 1.25] : [scarceFrom, 1];
    this.#isDiskScarce =
      disk.headroomBytes < factor * disk.reserveBytes || shareOf(this.#used, this.#diskMax) >= from;
  }
}

/** The quota of a node that only its disk limits. It has at most the 16 digits that peers parse. */
export const NO_QUOTA: MemorySize = Object.freeze({
  heapBytes: Number.MAX_SAFE_INTEGER,
  totalBytes: Number.MAX_SAFE_INTEGER,
});

function shareOf(used: MemorySize, max: MemorySize): number {
  return Math.max(used.heapBytes / max.heapBytes, used.totalBytes / max.totalBytes);
}

function describeDisk({ reading, reserveBytes }: DiskReserve): string {
  return (
    `the disk has ${mib(reading?.freeBytes ?? 0)} MiB free after pending writes, and ` +
    `${mib(reserveBytes)} MiB are reserved for deletes: free disk space, or delete keys and run ` +
    '"d-engine compact"'
  );
}

const neverSeen = { revision: Number.NEGATIVE_INFINITY, bytes: 0, leases: 0 };

const historyShare = 1 / 4;
/** The size of each reserve: a share of the quota, or on a full disk a share of the disk's reserve. */
const reserves = {
  general: { bytesMin: 2 ** 20, ofQuota: 0.01, ofDiskReserve: 1 / 32 },
  /** A job takes over 1,000 bytes and grows by less than half of that, so workers stay below this. */
  jobs: { bytesMin: 32 * 2 ** 20, ofQuota: 0.5, ofDiskReserve: 1 / 5 },
} as const;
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
