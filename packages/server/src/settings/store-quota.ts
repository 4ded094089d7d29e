import { getHeapStatistics } from "node:v8";
import { integer, type Logger, type SettingRules } from "@d-engine/core";
import type { MemorySize } from "@d-engine/kv";
import { type MemoryLimits, memoryLimits } from "./memory-limits.js";

export interface RoomSettings {
  /**
   * The store's memory quota in bytes. The lowest quota of any member applies to the whole cluster.
   * Once it is reached, writes that add data fail with `DISK_FULL`. 0 derives the quota from the
   * heap limit and available memory.
   */
  readonly storeBytesMax: number;
}

export const QUOTA_DEFAULTS: RoomSettings = Object.freeze({ storeBytesMax: 0 });

export const QUOTA_RULES: SettingRules<RoomSettings> = { storeBytesMax: integer(0, 2 ** 50) };

const MIB = 2 ** 20;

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
 * Computes the store's memory quota: a share of what remains after a fixed reserve. There is one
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

/** Returns this node's store quota. `copies` is the number of threads that hold the data. */
export function ownQuota({ storeBytesMax }: RoomSettings, copies = 1): MemorySize {
  if (storeBytesMax !== 0) return { heapBytes: storeBytesMax, totalBytes: storeBytesMax };
  // Each thread has its own heap, but they all share the machine's memory.
  const { heapBytes, totalBytes } = quotaFor(memoryLimits());
  return { heapBytes, totalBytes: Math.floor(totalBytes / copies) };
}

/** Limits a quota to `bytes`, and warns if the process has too little memory for that much. */
export function lowered(quota: MemorySize, bytes: number | undefined, logger: Logger): MemorySize {
  if (bytes === undefined) return quota;
  const { heapBytes, totalBytes } = quota;
  if (bytes > totalBytes) {
    logger.warn(
      `the quota is ${Math.floor(totalBytes / MIB)} MiB instead of ${Math.floor(bytes / MIB)} ` +
        "MiB, because the store is kept in memory; give the process more memory to raise it",
    );
  }
  return { heapBytes: Math.min(heapBytes, bytes), totalBytes: Math.min(totalBytes, bytes) };
}

/** The old-generation usage at which V8 is about to abort the process. */
const exhaustedShare = 0.9;

/** Whether the heap is nearly exhausted. */
export function isHeapExhausted(usedBytes: number, oldBytes: number): boolean {
  return usedBytes >= oldBytes * exhaustedShare;
}

/**
 * Returns a heap check to run during startup. Data written under a larger heap limit may not fit,
 * and V8 would abort without a useful message, so `warn` is called once before that happens.
 */
export function watchHeap(warn: (line: string) => void): () => void {
  const { oldBytes: limit } = memoryLimits();
  let hasWarned = false;
  return () => {
    const used = getHeapStatistics().used_heap_size;
    if (hasWarned || !isHeapExhausted(used, limit)) return;
    hasWarned = true;
    warn(
      `the data may not fit in this node's memory: ${Math.round(used / MIB)} of ` +
        `${Math.round(limit / MIB)} MiB of heap are in use and loading has not finished; if ` +
        "the node crashes, restart it with a larger heap (node --max-old-space-size)",
    );
  };
}
