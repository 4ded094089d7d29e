import type { AppProcess } from "./app-process.ts";
import type { Ambush, Fault } from "./plan.ts";
import type { Supervisor } from "./supervisor.ts";
import { PREEMPTION_MS } from "./system/process.ts";

/** The engine may take this long to recover from a failed sync or a lack of descriptors. */
const recoveryMs = 3_000;

export function inflict(
  supervisor: Supervisor,
  process: AppProcess,
  fault: Omit<Fault, "target">,
): void {
  const { scene, system } = process;
  const { world, troubles } = scene;
  const { kind, durationMs } = fault;
  if (!system.isAlive) return;
  process.note(`${kind} for ${durationMs.toFixed(0)} ms`);
  scene.count(kind);
  const untilMs = world.nowMs + durationMs;
  if (kind !== "stop") scene.lastFaultMs = world.nowMs;
  if (kind === "kill" || kind === "stop") {
    supervisor.replace(process, durationMs);
    if (kind === "kill") system.kill();
    else process.stop();
  } else if (kind === "block") {
    system.main.spend(durationMs);
    troubles.add("block", system, world.nowMs, system.main.nowMs);
  } else if (kind === "suspend") {
    system.suspendedUntilMs = Math.max(system.suspendedUntilMs, untilMs);
    troubles.add("suspension", system, world.nowMs, untilMs);
  } else {
    const flag = kind === "failSync" ? "failsNextSync" : "lacksDescriptors";
    system[flag] = true;
    troubles.add("damage", system, world.nowMs, untilMs + recoveryMs);
    world.scheduleAt(untilMs, () => {
      system[flag] = false;
      scene.lastExitMs = world.nowMs;
    });
  }
}

/** Counts the system calls of the target program, in its current process and in its next one. */
export function layAmbush(
  supervisor: Supervisor,
  isTarget: (process: AppProcess) => boolean,
  ambush: Ambush,
): () => void {
  let callsLeft = ambush.afterCalls;
  const watch = (process: AppProcess): void => {
    if (!isTarget(process)) return;
    process.system.onSystemCall = (thread) => {
      if (--callsLeft !== 0) return;
      // A callback cannot be interrupted, but this makes the engine yield before its next file call.
      thread.spend(PREEMPTION_MS);
      process.scene.count("ambushes");
      process.scene.world.schedule(0, () => inflict(supervisor, process, ambush));
    };
  };
  supervisor.living.forEach(watch);
  supervisor.onSpawn = watch;
  return () => {
    callsLeft = 0;
  };
}
