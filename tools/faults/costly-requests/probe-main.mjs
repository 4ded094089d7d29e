/**
 * Preloaded into the node under test. Replies to each parent message with the longest event-loop
 * iteration since the previous message, in main-thread CPU time, and the peak growth of resident
 * memory.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

const cpuMs = () => Number.parseInt(readFileSync("/proc/thread-self/schedstat", "utf8"), 10) / 1e6;
const peakMiB = () =>
  Number(/VmHWM:\s+(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))?.[1]) / 1024;

let [longestMs, lastMs, beganMs, baseMiB] = [0, 0, 0, 0];
let isMeasuring = false;

function tick() {
  const nowMs = cpuMs();
  longestMs = Math.max(longestMs, nowMs - lastMs);
  lastMs = nowMs;
}

function keepTicking() {
  tick();
  if (isMeasuring) setTimeout(keepTicking, 0);
}

if (isMainThread) {
  process.on("message", (message) => {
    isMeasuring = message === "start";
    if (isMeasuring) {
      globalThis.gc?.();
      writeFileSync("/proc/self/clear_refs", "5"); // Resets the peak.
      [longestMs, lastMs, beganMs, baseMiB] = [0, cpuMs(), cpuMs(), peakMiB()];
    }
    keepTicking();
    process.send?.({ longestMs, totalMs: lastMs - beganMs, mib: peakMiB() - baseMiB });
  });
}
