/**
 * Preloaded into a node (`--import`) to print its resource usage periodically as a stdout event.
 * The module URL sets the interval (`?everyMs=10000`) and the number of samples between full GCs
 * (`&collectEvery=6`).
 */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { isMainThread } from "node:worker_threads";
import { readUsage } from "./read-usage.js";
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
  const reading: NodeReading = {
    // The histogram records the whole interval, so an on-time timer shows a delay equal to the
    // resolution.
    loopDelayP99Ms: delays.percentile(99) / nsPerMs,
    loopDelayMaxMs: delays.max / nsPerMs,
    ...readUsage(count % collectEvery === 0),
  };
  count += 1;
  delays.reset();
  process.stdout.write(`${JSON.stringify({ event: "probe", ...reading })}\n`);
}
