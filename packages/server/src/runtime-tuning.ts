import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { memoryLimits } from "./settings/store-room.js";

/** By how much the heap may grow between two full collections. V8 itself chooses between 10 and 300. */
const growthPercent = 200;
/** Of the memory of the machine or container, how much may wait for such a collection. */
const garbageShare = 1 / 8;
const flag = /^--heap[-_]growing[-_]percent\b/;

/** The value for V8's flag, where 0 leaves the choice to V8. */
export function heapGrowthPercent(heapBytes: number, machineBytes: number): number {
  return (heapBytes * growthPercent) / 100 <= machineBytes * garbageShare ? growthPercent : 0;
}

/**
 * Makes full garbage collections rarer while the heap is small, for a process that runs nothing but a node.
 *
 * V8 sets the distance between them by how fast objects grow old, but counts buffers toward that distance. A
 * follower keeps many buffers and few objects, so it would mark its whole heap after every 8 MB of writes.
 *
 * It does nothing if Node.js was started with `--heap-growing-percent`. Disposing the result gives the choice
 * back to V8.
 *
 * @example
 * ```ts
 * using _pace = paceCollector();
 * ```
 */
export function paceCollector(machineBytes = memoryLimits().machineBytes): Disposable {
  if (process.execArgv.some((argument) => flag.test(argument))) {
    return { [Symbol.dispose]: () => undefined };
  }
  let percent = 0;
  const choose = (chosen: number): void => {
    if (chosen !== percent) setFlagsFromString(`--heap-growing-percent=${chosen}`);
    percent = chosen;
  };
  const review = (): void => {
    choose(heapGrowthPercent(getHeapStatistics().used_heap_size, machineBytes));
  };
  const observer = new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) review();
  });
  observer.observe({ entryTypes: ["gc"] });
  review();
  return {
    [Symbol.dispose]: () => {
      observer.disconnect();
      choose(0);
    },
  };
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
