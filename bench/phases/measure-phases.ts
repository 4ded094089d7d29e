import { Session } from "node:inspector/promises";
import { median } from "../judge/statistics.js";
import type { LoadFigures } from "../load/load.js";
import { ThreadClock } from "../machine/thread-clock.js";
import { attribute, PHASES, type Phase } from "./attribute.js";
import type { PhaseCosts } from "./phase-costs.js";
import { timeWrites } from "./timed-writes.js";

const sampleEveryMicros = 200;

/**
 * Runs a load twice, to time its writes and then to profile it, and returns the cost of each phase.
 * Shares come from the profile, but the total is kernel CPU time, because samples on a busy machine
 * include other processes' time.
 */
export async function measurePhases(run: () => Promise<LoadFigures>): Promise<PhaseCosts> {
  const writes = await timeWrites(run);
  const count = Math.max(1, writes.millis.length);
  const clock = new ThreadClock();
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval: sampleEveryMicros });
    await session.post("Profiler.start");
    const processBefore = process.cpuUsage();
    const threadBeforeMs = clock.cpuMs();
    const { operations } = await run();
    const threadAfterMs = clock.cpuMs();
    const { user, system } = process.cpuUsage(processBefore);
    const { profile } = await session.post("Profiler.stop");
    const micros = attribute(profile);
    const busy = [...micros].filter(([phase]) => isCharged(phase));
    const sampled = busy.reduce((sum, [, each]) => sum + each, 0);
    const thread =
      threadBeforeMs === undefined || threadAfterMs === undefined
        ? sampled
        : (threadAfterMs - threadBeforeMs) * 1000;
    const share = thread / sampled / operations;
    return {
      phases: PHASES.filter(isCharged).map((phase) => ({
        phase,
        cpuMicros: (micros.get(phase) ?? 0) * share,
      })),
      otherThreadsCpuMicros: Math.max(0, user + system - thread) / operations,
      writeMs: median(writes.millis),
      operationsPerWrite: writes.result.operations / count,
    };
  } finally {
    session.disconnect();
    clock.close();
  }
}

/** Whether this phase's time is charged to operations. */
function isCharged(phase: Phase): boolean {
  return phase !== "idle" && phase !== "profiler";
}
