import { readdirSync, readFileSync } from "node:fs";

/** Cumulative kernel counters of a process's threads. */
export interface KernelCounts {
  /** Voluntary context switches. */
  readonly wakeUps: number;
  /** Read and write system calls, on sockets, files and thread wake-up descriptors. */
  readonly reads: number;
  readonly writes: number;
}

/** A process and the threads to count: its event loop, or all threads if it has none. */
export interface CountedProcess {
  readonly pid: number;
  readonly threads: "event loop" | "all";
}

/** Reads the counters without disturbing the process. Returns `undefined` except on Linux. */
export function kernelCounts({ pid, threads }: CountedProcess): KernelCounts | undefined {
  try {
    const counted = threads === "all" ? readdirSync(`/proc/${pid}/task`) : [String(pid)];
    const each = counted.map((thread) => countsOf(`/proc/${pid}/task/${thread}`));
    const sum = (name: keyof KernelCounts) => each.reduce((total, of) => total + of[name], 0);
    return { wakeUps: sum("wakeUps"), reads: sum("reads"), writes: sum("writes") };
  } catch {
    return undefined; // no /proc, or the process exited (the load run reports that)
  }
}

/** Returns the change in each counter per operation or per second. */
export function countsPer(
  divisor: number,
  before: KernelCounts | undefined,
  after: KernelCounts | undefined,
): Partial<KernelCounts> {
  if (before === undefined || after === undefined) return {};
  const per = (name: keyof KernelCounts) => (after[name] - before[name]) / divisor;
  return { wakeUps: per("wakeUps"), reads: per("reads"), writes: per("writes") };
}

function countsOf(thread: string): KernelCounts {
  const status = readFileSync(`${thread}/status`, "latin1");
  const calls = readFileSync(`${thread}/io`, "latin1");
  return {
    wakeUps: numberIn(status, /^voluntary_ctxt_switches:\s*(\d+)$/m),
    reads: numberIn(calls, /^syscr: (\d+)$/m),
    writes: numberIn(calls, /^syscw: (\d+)$/m),
  };
}

export function numberIn(text: string, pattern: RegExp): number {
  const found = pattern.exec(text)?.[1];
  if (found === undefined) throw new Error(`${pattern} not found in the /proc file`);
  return Number(found);
}
