import { getHeapStatistics } from "node:v8";
import { integer, type SettingRules } from "@d-engine/core";
import type { MemorySize } from "@d-engine/kv";
import { type MemoryLimits, memoryLimits } from "./memory-limits.js";

export interface RoomSettings {
  /**
   * Bytes that the store may take in memory, on this node and so in its cluster; beyond it what adds
   * to the store is refused with `DISK_FULL`. 0: what heap and memory allow.
   */
  readonly storeBytesMax: number;
}

export const ROOM_DEFAULTS: RoomSettings = Object.freeze({ storeBytesMax: 0 });

export const ROOM_RULES: SettingRules<RoomSettings> = { storeBytesMax: integer(0, 2 ** 50) };

const MIB = 2 ** 20;

/** Reserved in the old generation for the program itself, and requests in flight. */
const heapReserveBytes = 64 * MIB;
/** Reserved in all memory for the same, plus the log cache (64 MiB), queues to peers, and responses. */
const machineReserveBytes = 208 * MIB;
/** The young generation is reserved on top of that, with at least this size. */
const youngReserveBytesMin = 48 * MIB;
/** The rest is for garbage, for a snapshot that keeps what is overwritten, and for a start. */
const heapShare = 0.75;
const machineShare = 0.7;
/** Shares for the store in a process that is smaller than the reserves. */
const heapShareMin = 1 / 4;
const machineShareMin = 1 / 8;

/**
 * How the memory of a node is divided. The store gets a share of what is left beside a fixed reserve,
 * once of the heap and once of all memory, and both hold. Everything else has a limit of its own and
 * lives in the reserve: the cache of the log (`logCacheBytes`), writes that wait
 * (`pendingProposalBytesMax`), what peers and clients have not read (`inflightBytesMax`,
 * `unsentBytesMax`, `watchBytesMax`).
 */
export function roomIn({ oldBytes, youngBytes, machineBytes }: MemoryLimits): MemorySize {
  const reserveBytes = machineReserveBytes + Math.max(youngReserveBytesMin, youngBytes);
  const heapBytes = Math.max(oldBytes * heapShareMin, (oldBytes - heapReserveBytes) * heapShare);
  const totalBytes = Math.max(
    machineBytes * machineShareMin,
    (machineBytes - reserveBytes) * machineShare,
  );
  return { heapBytes: Math.floor(heapBytes), totalBytes: Math.floor(totalBytes) };
}

/** The memory limit of the store on this node. `copies` is how many threads of the process hold all data. */
export function ownRoom({ storeBytesMax }: RoomSettings, copies = 1): MemorySize {
  if (storeBytesMax !== 0) return { heapBytes: storeBytesMax, totalBytes: storeBytesMax };
  // Each thread has a heap of its own, but they share the machine.
  const { heapBytes, totalBytes } = roomIn(memoryLimits());
  return { heapBytes, totalBytes: Math.floor(totalBytes / copies) };
}

/** Share of the old generation in use, shortly after which V8 ends the process. */
const lastShare = 0.9;

/** Whether a heap is about to be full for good. */
export function isHeapSpent(usedBytes: number, oldBytes: number): boolean {
  return usedBytes >= oldBytes * lastShare;
}

/**
 * Watches a start, which may need more memory than the process has: data that was written under a
 * larger heap. The runtime ends it then without a helpful word, so `tell` is called before, once.
 */
export function watchHeap(tell: (line: string) => void): () => void {
  const { oldBytes: limit } = memoryLimits();
  let isTold = false;
  return () => {
    const used = getHeapStatistics().used_heap_size;
    if (isTold || !isHeapSpent(used, limit)) return;
    isTold = true;
    tell(
      `the data hardly fits into the memory of this node: ${Math.round(used / MIB)} of ` +
        `${Math.round(limit / MIB)} MiB of heap are taken, and not all of it is loaded; if the node ` +
        "ends now, start it with more (node --max-old-space-size)",
    );
  };
}
