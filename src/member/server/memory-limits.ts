import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { type ResourceLimits, resourceLimits } from "node:worker_threads";

/** The memory available to this thread. */
export interface MemoryLimits {
  /** Size of V8's old generation (long-lived objects). The process dies when it is full. */
  readonly oldBytes: number;
  /** Size of V8's young generation. It counts toward the heap limit but cannot hold the store. */
  readonly youngBytes: number;
  /** The machine's memory, or the container's limit if that is lower. */
  readonly machineBytes: number;
}

/** The figures that Node.js reports. It has no API for the size of either generation. */
export interface MemoryFacts {
  /** The combined limit of the old and young generations. */
  readonly heapLimitBytes: number;
  readonly machineBytes: number;
  /** NODE_OPTIONS, then the command line, which overrides it. */
  readonly flags: string;
  /** The worker's resource limits, empty on the main thread. Flags silently override them. */
  readonly worker: ResourceLimits;
}

const MIB = 2 ** 20;

export function memoryLimits(facts = memoryFacts()): MemoryLimits {
  const { heapLimitBytes, machineBytes } = facts;
  // The lower bound only matters if the flags have changed since the process started.
  const oldBytes = Math.max(heapLimitBytes / 16, oldGenerationBytes(facts));
  return { oldBytes, youngBytes: heapLimitBytes - oldBytes, machineBytes };
}

/**
 * Returns limits that give a worker the same heap size as this thread. A worker started without the
 * process's flags reads its heap size from these limits.
 * @internal
 */
export function sameHeapLimits(): ResourceLimits {
  const { oldBytes, youngBytes } = memoryLimits();
  return {
    maxOldGenerationSizeMb: Math.floor(oldBytes / MIB),
    maxYoungGenerationSizeMb: Math.floor(youngBytes / MIB),
  };
}

function memoryFacts(): MemoryFacts {
  // The cgroup limit. Without one, this is 0, undefined or more than the machine's memory.
  const constrained = process.constrainedMemory?.() || Number.POSITIVE_INFINITY;
  return {
    heapLimitBytes: getHeapStatistics().heap_size_limit,
    machineBytes: Math.min(totalmem(), constrained),
    flags: [process.env.NODE_OPTIONS ?? "", ...process.execArgv].join(" "),
    worker: resourceLimits,
  };
}

function oldGenerationBytes(facts: MemoryFacts): number {
  const { heapLimitBytes, machineBytes, flags, worker } = facts;
  const percent = flagValue(flags, "max-old-space-size-percentage");
  const given =
    percent > 0 ? (machineBytes * percent) / 100 : flagValue(flags, "max-old-space-size") * MIB;
  if (given > 0 && given < heapLimitBytes) return given;
  const semiSpaceBytes = flagValue(flags, "max-semi-space-size") * MIB;
  if (semiSpaceBytes > 0) return heapLimitBytes - youngGenerationBytes(semiSpaceBytes);
  // With this flag V8 splits the heap itself, giving the young generation less than a tenth.
  if (flagValue(flags, "max-heap-size") > 0) return heapLimitBytes * 0.9;
  const { maxOldGenerationSizeMb: oldMib, maxYoungGenerationSizeMb: youngMib } = worker;
  if (oldMib === undefined || youngMib === undefined) {
    return heapLimitBytes - youngGenerationBytes(defaultSemiSpaceBytes(facts));
  }
  return Math.min(oldMib * MIB, heapLimitBytes - youngGenerationBytes((youngMib * MIB) / 3));
}

/** V8 rounds a semi-space up to a power of two, and reserves three of them. */
function youngGenerationBytes(semiSpaceBytes: number): number {
  return 3 * 2 ** Math.ceil(Math.log2(Math.max(MIB, semiSpaceBytes)));
}

/** The default depends only on machine memory. */
function defaultSemiSpaceBytes({ machineBytes }: MemoryFacts): number {
  return Math.min(32 * MIB, Math.max(2 * MIB, machineBytes / 128));
}

/** The last value given for a flag, or 0. V8 accepts `_` for `-`, and one leading dash. */
function flagValue(flags: string, name: string): number {
  const pattern = new RegExp(`(?:^|[\\s"])--?${name}[= ]"?([\\d.]+)`, "g");
  return Number([...flags.replaceAll("_", "-").matchAll(pattern)].at(-1)?.[1] ?? 0);
}
