import { readdirSync, readFileSync } from "node:fs";
import { getHeapCodeStatistics } from "node:v8";
import type { NodeReading } from "./soak-lines.js";

export type Usage = Omit<NodeReading, "loopDelayP99Ms" | "loopDelayMaxMs">;

/** Samples this process. `collects` adds its live memory, which needs `--expose-gc`. */
export function readUsage(collects: boolean): Usage {
  const { rss, heapUsed, heapTotal, external, arrayBuffers } = process.memoryUsage();
  const { user, system } = process.cpuUsage();
  return {
    rssBytes: rss,
    anonymousBytes: anonymousBytes(),
    heapUsedBytes: heapUsed,
    heapTotalBytes: heapTotal,
    externalBytes: external,
    arrayBufferBytes: arrayBuffers,
    descriptors: descriptors(),
    cpuMs: Math.round((user + system) / 1000),
    ...(collects ? afterCollection() : {}),
  };
}

/** Returns memory in use after a full GC. Collects twice, as the second pass frees the buffers. */
function afterCollection(): Pick<NodeReading, "liveBytes" | "codeBytes"> {
  if (globalThis.gc === undefined) return {};
  globalThis.gc();
  globalThis.gc();
  const { heapUsed, external } = process.memoryUsage();
  const code = getHeapCodeStatistics();
  const codeBytes = code.code_and_metadata_size + code.bytecode_and_metadata_size;
  return { liveBytes: heapUsed + external - codeBytes, codeBytes };
}

/** Returns anonymous resident memory, or `undefined` if the system does not report it. */
function anonymousBytes(): number | undefined {
  if (process.platform !== "linux") return undefined;
  const kibibytes = /^RssAnon:\s+(\d+) kB$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
  return kibibytes === undefined ? undefined : Number(kibibytes) * 1024;
}

/** Counts open file descriptors, excluding the one used for counting. */
function descriptors(): number | undefined {
  return process.platform === "linux" ? readdirSync("/proc/self/fd").length - 1 : undefined;
}
