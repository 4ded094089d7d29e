import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { memoryLimits } from "./settings/memory-limits.js";

/** By how much the heap may grow between two full collections. V8 itself chooses between 10 and 300. */
const growthPercent = 200;
/** Of the memory of the machine or container, how much may wait for such a collection. */
const garbageShare = 1 / 8;

/**
 * Bytes of bytecode that the optimizer may inline: of one function, and in all. A lone call passes through many
 * small layers whose code has left the processor's caches since the call before, and is faster in one piece.
 */
const inlining = {
  "max-inlined-bytecode-size": 1_200,
  "max-inlined-bytecode-size-cumulative": 4_000,
  "max-inlined-bytecode-size-absolute": 12_000,
} as const;

/** What is tuned. */
export interface Runtime {
  /** The flags that Node.js was started with. */
  readonly givenFlags: readonly string[];
  /** The memory of the machine, or of the container if that is less. */
  machineBytes(): number;
  usedHeapBytes(): number;
  setFlag(flag: string): void;
  onFullCollection(listener: () => void): void;
}

export const nodeRuntime: Runtime = {
  givenFlags: process.execArgv,
  machineBytes: () => memoryLimits().machineBytes,
  usedHeapBytes: () => getHeapStatistics().used_heap_size,
  setFlag: (flag) => setFlagsFromString(flag),
  onFullCollection: (listener) => {
    new PerformanceObserver((list) => {
      if (list.getEntries().some(isFullCollection)) listener();
    }).observe({ entryTypes: ["gc"] });
  },
};

/**
 * Adjusts V8's optimizer and garbage collector for a process that runs nothing but a node, for the rest of its life.
 * A flag that Node.js was started with keeps its value.
 *
 * Engines never call this, because their process belongs to the program that embeds them.
 *
 * @example
 * ```ts
 * const server = await StandaloneEngine.start({ dataDir: "./data" });
 * tuneRuntime();
 * ```
 */
export function tuneRuntime(runtime: Runtime = nodeRuntime): void {
  for (const [name, value] of Object.entries(inlining)) setUnlessGiven(runtime, name, value);
  paceCollector(runtime);
}

/**
 * Makes full collections rarer while the heap is small. V8 sets the distance between them by how fast objects grow
 * old, but counts buffers toward that distance. A follower keeps many buffers and few objects, so it would mark its
 * whole heap after every 8 MB of writes.
 */
function paceCollector(runtime: Runtime): void {
  const garbageBytesMax = runtime.machineBytes() * garbageShare;
  let isPaced = false;
  const review = (): void => {
    const hasRoom = (runtime.usedHeapBytes() * growthPercent) / 100 <= garbageBytesMax;
    if (hasRoom === isPaced) return;
    isPaced = hasRoom;
    // Zero leaves the choice to V8.
    setUnlessGiven(runtime, "heap-growing-percent", hasRoom ? growthPercent : 0);
  };
  runtime.onFullCollection(review);
  review();
}

function setUnlessGiven(runtime: Runtime, name: string, value: number): void {
  const given = runtime.givenFlags.map((flag) => flag.split("=")[0]!.replaceAll("_", "-"));
  if (!given.includes(`--${name}`)) runtime.setFlag(`--${name}=${value}`);
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
