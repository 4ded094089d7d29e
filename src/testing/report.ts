import type { Simulation } from "./simulation.ts";

const reportedEvents = 80;
const reportedFaults = 200;
/** More events than a trace can hold. */
const allEvents = 1_000_000;

export function failureReport(simulation: Simulation, reason: string): string {
  const { options, cluster, faults } = simulation;
  const { plan, seed } = options;
  const { world } = cluster;
  return [
    `seed ${seed} failed: ${reason}`,
    `reproduce it with D_ENGINE_SEED=${seed} in the environment, or with { seed: ${seed} }`,
    `${plan.voters} nodes, ${plan.learners} learners; median network latency ` +
      `${plan.network.latencyMs.toFixed(1)} ms, disk sync about ` +
      `${plan.disk.syncMs.toFixed(1)} ms`,
    `${Math.round(world.nowMs)} ms of virtual time, ${world.trace.count} recorded events, ` +
      `hash ${world.trace.hash}`,
    "faults:",
    ...faults.injected
      .slice(-reportedFaults)
      .map(({ atMs, what }) => `${atMs.toFixed(3).padStart(11)}  ${what}`),
    ...lastEvents(simulation),
  ].join("\n");
}

/** Includes messages between nodes only if an invariant was violated. */
function lastEvents({ cluster }: Simulation): string[] {
  const { world, witness } = cluster;
  if (witness.violation !== undefined) {
    return ["last events:", ...world.trace.tail(reportedEvents)];
  }
  const events = world.trace.tail(allEvents).filter((line) => !betweenNodes.test(line));
  return ["last events, excluding messages between nodes:", ...events.slice(-reportedEvents)];
}

const betweenNodes = /^ *[\d.]+ {2}node \d+ {2}receives /;
