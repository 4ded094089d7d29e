import { readFileSync } from "node:fs";

/** Linux reports CPU time in hundredths of a second on every machine. */
const microsPerTick = 10_000;

/** Total CPU time of the processes in microseconds, or `undefined` if unavailable. */
export function cpuMicros(pids: readonly number[]): number | undefined {
  try {
    return pids.reduce((sum, pid) => sum + ticksOf(pid) * microsPerTick, 0);
  } catch {
    return undefined; // no /proc, or the process exited (the load run reports that)
  }
}

function ticksOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  // The name in parentheses may contain spaces. User time is 11 fields after it.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return Number(fields[11]) + Number(fields[12]);
}
