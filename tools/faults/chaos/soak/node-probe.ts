/**
 * Preloaded into a node (`--import`) to print its resource usage periodically as a stdout event.
 * The module URL sets the interval (`?everyMs=10000`) and the number of samples between full GCs
 * (`&collectEvery=6`).
 */
import { readdirSync, readFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { getHeapCodeStatistics } from "node:v8";
import { isMainThread } from "node:worker_threads";
import type { NodeReading } from "./soak-lines.js";

const asked = new URL(import.meta.url).searchParams;
const everyMs = Number(asked.get("everyMs"));
const collectEvery = Number(asked.get("collectEvery"));
const delays = monitorEventLoopDelay({ resolution: 10 });
const nsPerMs = 1e6;
let count = 0;

if (isMainThread) {
  delays.enable();
  setInterval(report, everyMs).unref();
}

function report(): void {
  const { rss, heapUsed, heapTotal, external, arrayBuffers } = process.memoryUsage();
  const { user, system } = process.cpuUsage();
  const reading: NodeReading = {
    rssBytes: rss,
    anonymousBytes: anonymousBytes(),
    heapUsedBytes: heapUsed,
    heapTotalBytes: heapTotal,
    externalBytes: external,
    arrayBufferBytes: arrayBuffers,
    descriptors: descriptors(),
    cpuMs: Math.round((user + system) / 1000),
    // The histogram records the whole interval, so an on-time timer shows a delay equal to the
    // resolution.
    loopDelayP99Ms: delays.percentile(99) / nsPerMs,
    loopDelayMaxMs: delays.max / nsPerMs,
    ...(count % collectEvery === 0 ? afterCollection() : {}),
  };
  count += 1;
  delays.reset();
  process.stdout.write(`${JSON.stringify({ event: "probe", ...reading })}\n`);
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
