import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { memoryLimits } from "./settings/store-room.js";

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

/**
 * Adjusts V8's optimizer and garbage collector for a process that runs nothing but a node, for the rest of its life.
 * A flag that Node.js was started with keeps its value. `machineBytes` is the memory of the machine or container.
 *
 * Engines never call this, because their process belongs to the program that embeds them.
 *
 * @example
 * ```ts
 * const server = await StandaloneEngine.start({ dataDir: "./data" });
 * tuneRuntime();
 * ```
 */
export function tuneRuntime(machineBytes = memoryLimits().machineBytes): void {
  for (const [name, value] of Object.entries(inlining)) setFlag(name, value);
  paceCollector(machineBytes);
}

/** The value for V8's flag, where 0 leaves the choice to V8. */
export function heapGrowthPercent(heapBytes: number, machineBytes: number): number {
  return (heapBytes * growthPercent) / 100 <= machineBytes * garbageShare ? growthPercent : 0;
}

/**
 * Makes full collections rarer while the heap is small. V8 sets the distance between them by how fast objects grow
 * old, but counts buffers toward that distance. A follower keeps many buffers and few objects, so it would mark its
 * whole heap after every 8 MB of writes.
 */
function paceCollector(machineBytes: number): void {
  let percent = 0;
  const review = (): void => {
    const chosen = heapGrowthPercent(getHeapStatistics().used_heap_size, machineBytes);
    if (chosen !== percent) setFlag("heap-growing-percent", chosen);
    percent = chosen;
  };
  const observer = new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) review();
  });
  observer.observe({ entryTypes: ["gc"] });
  review();
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

function setFlag(name: string, value: number): void {
  const given = process.execArgv.map((argument) => argument.split("=")[0]!.replaceAll("_", "-"));
  if (!given.includes(`--${name}`)) setFlagsFromString(`--${name}=${value}`);
}
