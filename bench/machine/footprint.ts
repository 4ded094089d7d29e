import { readFileSync } from "node:fs";
import { numberIn } from "./kernel-counts.ts";

/** Returns the resident memory of a process, now and at its highest. Needs Linux. */
export function residentMemory(pid: number): { mebibytes: number; peakMebibytes: number } {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  return {
    mebibytes: numberIn(status, /^VmRSS:\s*(\d+) kB$/m) / 1024,
    peakMebibytes: numberIn(status, /^VmHWM:\s*(\d+) kB$/m) / 1024,
  };
}
