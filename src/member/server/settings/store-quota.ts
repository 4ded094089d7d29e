import { integer, type SettingRules } from "../../../base/settings/setting-rule.ts";
import type { PageSizes } from "../../../store/kv/pages/pager.ts";
import { DiskReserve } from "../../../store/kv/room/disk-reserve.ts";
import { MemoryQuota, NO_QUOTA } from "../../../store/kv/room/memory-quota.ts";
import type { MemorySize } from "../../../store/kv/room/store-memory.ts";
import type { DiskSpace } from "../disk-space.ts";
import { type MemoryLimits, memoryLimits } from "../memory-limits.ts";

export interface RoomSettings {
  /**
   * The store's quota in bytes. The lowest quota of any member applies to the whole cluster. Once it
   * is reached, writes that add data fail with `DISK_FULL`. With 0, only the disk limits the store;
   * an engine in memory derives its quota from the heap limit and available memory.
   */
  readonly storeBytesMax: number;
  /**
   * Memory for cached pages and values, in bytes; at least 1 MiB. Reads and writes are fastest while
   * the keys in use fit. The cache fills only as needed.
   * @defaultValue 1/32 of the machine's or container's memory, from 32 MiB to 256 MiB
   */
  readonly cacheBytes: number;
}

const MIB = 2 ** 20;

export const QUOTA_DEFAULTS: RoomSettings = Object.freeze({
  storeBytesMax: 0,
  cacheBytes: 32 * MIB,
});

/** Returns the cache size if `cacheBytes` is not set. A small heap limits it too, because each page has objects there. */
export function defaultCacheBytes(
  { machineBytes, oldBytes }: MemoryLimits = memoryLimits(),
): number {
  const mebibytes = Math.floor(Math.min(machineBytes / 32, oldBytes / 8) / MIB);
  return Math.min(256, Math.max(32, mebibytes)) * MIB;
}

export const QUOTA_RULES: SettingRules<RoomSettings> = {
  storeBytesMax: integer(0, 2 ** 50),
  cacheBytes: integer(MIB, 2 ** 40),
};

/** Old-generation space reserved for the program itself and for requests in flight. */
const heapReserveBytes = 64 * MIB;
/** Memory reserved for the program, requests, log cache (64 MiB), peer queues and responses. */
const machineReserveBytes = 208 * MIB;
/** Minimum additional reserve for the young generation. */
const youngReserveBytesMin = 48 * MIB;
/** The store's share of memory. The rest is for garbage, snapshots in progress and startup. */
const heapShare = 0.75;
const machineShare = 0.7;
/** The store's minimum shares, for a process with less memory than the reserves. */
const heapShareMin = 1 / 4;
const machineShareMin = 1 / 8;

/**
 * Computes the quota of a store in memory: a share of what remains after a fixed reserve. There is one
 * quota for the heap and one for total memory, and both apply. The reserve covers everything that
 * has its own limit: the log cache (`logCacheBytes`), pending writes (`pendingProposalBytesMax`),
 * and data that peers and clients have not read (`inflightBytesMax`, `unsentBytesMax`,
 * `watchBytesMax`).
 */
export function quotaFor({ oldBytes, youngBytes, machineBytes }: MemoryLimits): MemorySize {
  const reserveBytes = machineReserveBytes + Math.max(youngReserveBytesMin, youngBytes);
  const heapBytes = Math.max(oldBytes * heapShareMin, (oldBytes - heapReserveBytes) * heapShare);
  const totalBytes = Math.max(
    machineBytes * machineShareMin,
    (machineBytes - reserveBytes) * machineShare,
  );
  return { heapBytes: Math.floor(heapBytes), totalBytes: Math.floor(totalBytes) };
}

/** Returns the quota of a node without a directory. */
export function memoryQuota({ storeBytesMax }: RoomSettings): MemoryQuota {
  return new MemoryQuota(storeBytesMax === 0 ? quotaFor(memoryLimits()) : sizeOf(storeBytesMax));
}

/** Returns the quota of a node with a directory. `quotaBytes` is etcd's `--quota-backend-bytes`. */
export function diskQuota(
  { storeBytesMax }: RoomSettings,
  diskSpace: Pick<DiskSpace, "measure" | "onReading">,
  quotaBytes = NO_QUOTA.totalBytes,
): MemoryQuota {
  const disk = new DiskReserve(() => diskSpace.measure());
  diskSpace.onReading = (reading) => disk.update(reading);
  return new MemoryQuota(sizeOf(Math.min(storeBytesMax || NO_QUOTA.totalBytes, quotaBytes)), disk);
}

/** Keeps a checkpoint within a fifth of the disk's reserve, which is less on a small disk. */
export function pageSizes({ cacheBytes }: RoomSettings, { disk }: MemoryQuota): Partial<PageSizes> {
  if (disk === undefined) return { cacheBytes };
  return { cacheBytes, changedBytesMax: Math.max(MIB, Math.floor(disk.reserveBytes / 5)) };
}

/**
 * Returns the disk space that `bytes` of pending writes may take. If they form one batch, the log
 * allocates a segment of up to six times that size, and prepares a second one.
 */
export function spaceForWrites(bytes: number, segmentBytes: number): number {
  return bytes + 2 * Math.min(6 * bytes, segmentBytes);
}

function sizeOf(bytes: number): MemorySize {
  return { heapBytes: bytes, totalBytes: bytes };
}
