import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { numberIn } from "./kernel-counts.ts";

export const MEBIBYTE = 2 ** 20;

/** Returns the resident memory of a process, now and at its highest. Needs Linux. */
export function residentMemory(pid: number): { mebibytes: number; peakMebibytes: number } {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  return {
    mebibytes: numberIn(status, /^VmRSS:\s*(\d+) kB$/m) / 1024,
    peakMebibytes: numberIn(status, /^VmHWM:\s*(\d+) kB$/m) / 1024,
  };
}

/** Returns the bytes that all threads of a process have passed to write calls. Needs Linux. */
export function writtenBytes(pid: number): number {
  return numberIn(readFileSync(`/proc/${pid}/io`, "latin1"), /^wchar: (\d+)$/m);
}

/** Returns the disk space of all files under `folder`, which may be deleted meanwhile. */
export function directoryBytes(folder: string): number {
  return readdirSync(folder, { withFileTypes: true }).reduce((sum, entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return sum + directoryBytes(path);
    return sum + 512 * (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0);
  }, 0);
}
