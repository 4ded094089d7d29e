/**
 * Loaded into a node before its program (`--import`): tells now and then, as an event on standard
 * output, what the process holds. The address of this module says how often: `?everyMs=10000`, and
 * at how many of these times all garbage is collected first: `&collectEvery=6`.
 */
import { readdirSync, readFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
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
  setInterval(tell, everyMs).unref();
}

function tell(): void {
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
    // The histogram counts whole waits; what a timer on time has is the resolution.
    loopDelayP99Ms: delays.percentile(99) / nsPerMs,
    loopDelayMaxMs: delays.max / nsPerMs,
    liveBytes: count % collectEvery === 0 ? liveBytes() : undefined,
  };
  count += 1;
  delays.reset();
  process.stdout.write(`${JSON.stringify({ event: "probe", ...reading })}\n`);
}

/** What is left when all garbage is gone. Twice: buffers of the first round are freed in the second. */
function liveBytes(): number | undefined {
  if (globalThis.gc === undefined) return undefined;
  globalThis.gc();
  globalThis.gc();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** Resident memory that is no part of a file; where the system does not say, `undefined`. */
function anonymousBytes(): number | undefined {
  if (process.platform !== "linux") return undefined;
  const kibibytes = /^RssAnon:\s+(\d+) kB$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
  return kibibytes === undefined ? undefined : Number(kibibytes) * 1024;
}

/** Without the one that looks. */
function descriptors(): number | undefined {
  return process.platform === "linux" ? readdirSync("/proc/self/fd").length - 1 : undefined;
}
