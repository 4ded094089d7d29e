import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { memoryLimits } from "./memory-limits.ts";

/** Heap growth allowed between full collections, in percent. By default V8 picks 10 to 300. */
const growthPercent = 200;
/** Maximum fraction of machine or container memory that uncollected garbage may occupy. */
const garbageShare = 1 / 8;

/**
 * Inlining budgets in bytes of bytecode, per function and in total. A single request passes through
 * many small layers whose code has dropped out of the CPU caches, so it runs faster when they are
 * inlined.
 */
const inlining = {
  "max-inlined-bytecode-size": 1_200,
  "max-inlined-bytecode-size-cumulative": 4_000,
  "max-inlined-bytecode-size-absolute": 12_000,
} as const;

/** The parts of the Node.js runtime that tuning reads and changes. */
export interface Runtime {
  /** The flags that Node.js was started with. */
  readonly givenFlags: readonly string[];
  /** Returns the machine's memory, or the container's limit if that is lower. */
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
 * Tunes V8's optimizer and garbage collector for a process that only runs a node. The changes last
 * until the process exits. Flags passed to Node.js keep their values.
 *
 * Engines never call this, because the process belongs to the embedding program.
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
 * Makes full garbage collections less frequent while the heap is small. V8 schedules them by the
 * rate at which objects are promoted, but also counts buffer allocations toward the next
 * collection. A follower holds many buffers and few objects, so V8 would otherwise mark its whole
 * heap after every 8 MB of writes.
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
