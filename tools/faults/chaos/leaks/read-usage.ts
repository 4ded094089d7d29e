import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { setImmediate as nextIteration } from "node:timers/promises";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { loadFreeBytesReader } from "./allocator.ts";

/** What a process holds after a full garbage collection. Only Linux reports the optional fields. */
export interface Usage {
  /** The heap without V8's spaces for code and its metadata, which come and go by the megabyte. */
  readonly heapBytes: number;
  /** Buffers and other memory that JavaScript objects own outside the heap. */
  readonly bufferBytes: number;
  /** All other anonymous memory in use: native allocations, and the heaps of other threads. Needs glibc. */
  readonly nativeBytes: number | undefined;
  /**
   * Open files and sockets, except one for each page file, because their number swings with each
   * cleaning. A page file that is open twice, or deleted, does count.
   */
  readonly descriptors: number | undefined;
  /** Threads with an event loop. File threads start when calls wait, and end when they are idle. */
  readonly threads: number | undefined;
}

/**
 * Makes glibc use one heap, and return large blocks and the top of that heap at once. The free space
 * that remains is then resident, so it can be subtracted from the resident memory.
 */
export const MEASURED_ENVIRONMENT = {
  MALLOC_ARENA_MAX: "1",
  MALLOC_MMAP_THRESHOLD_: "8192",
  MALLOC_TRIM_THRESHOLD_: "65536",
};

let freeBytes: (() => number) | undefined;

/** Measures this process, which needs `--expose-gc`. */
export async function readUsage(): Promise<Usage> {
  freeBytes ??= await loadFreeBytesReader();
  // Buffers and weakly held objects are freed only after the collection that finds them.
  collect();
  await nextIteration();
  collect();
  const { external } = process.memoryUsage();
  // The trusted spaces hold bytecode and the compilers' tables, and never a JavaScript object.
  const spaces = getHeapSpaceStatistics().filter((one) => !/code|trusted/.test(one.space_name));
  const anonymous = anonymousBytesInUse();
  const open = openDescriptors();
  const pageFiles = new Set(open?.filter((path) => path.endsWith(".pages")));
  return {
    heapBytes: spaces.reduce((sum, space) => sum + space.space_used_size, 0),
    bufferBytes: external,
    nativeBytes: anonymous && anonymous - getHeapStatistics().total_physical_size - external,
    descriptors: open && open.filter((path) => /^(\/|socket:)/.test(path)).length - pageFiles.size,
    threads: open?.filter((path) => path === "anon_inode:[eventpoll]").length,
  };
}

function collect(): void {
  const gc = globalThis.gc as unknown as (options?: object) => void;
  // Newer versions of V8 otherwise keep tens of megabytes of empty pages, which no statistic shows.
  gc({ type: "major", execution: "sync", flavor: "last-resort" });
  // On Node.js 20, only a call without options collects everything.
  gc();
}

function anonymousBytesInUse(): number | undefined {
  if (freeBytes === undefined) return undefined;
  const kibibytes = /^RssAnon:\s+(\d+) kB$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
  return kibibytes === undefined ? undefined : Number(kibibytes) * 1024 - freeBytes();
}

function openDescriptors(): string[] | undefined {
  if (process.platform !== "linux") return undefined;
  return readdirSync("/proc/self/fd").flatMap((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    }
  });
}
