import { Prng } from "../prng.js";
import { drawFault, drawPlan } from "./draw-plan.js";
import type { Plan } from "./plan.js";

const frequentKinds = ["wipe", "setBack", "twin", "move", "replace", "crash", "partition"] as const;
const moreOfEachMax = 4;
const thinkMsMin = 150;

/**
 * Draws a plan with little load and many lost, stale, cloned and moved directories. Identity bugs
 * need several such faults together, but only a few writes.
 */
export function drawDirectoryPlan(seed: number): Plan {
  const { coordination: _, ...plan } = drawPlan(seed);
  const { voters, learners, raft, faultyMs, workload } = plan;
  const random = new Prng(seed).split("directories");
  const scope = { nodes: voters + learners, electionTimeoutMs: raft.electionTimeoutMs };
  const more = frequentKinds.flatMap((kind) => {
    const length = random.chance(0.6) ? random.between(1, moreOfEachMax) : 0;
    return Array.from({ length }, () =>
      drawFault(random, kind, random.between(0, faultyMs), scope),
    );
  });
  const thinkMs = Math.max(workload.thinkMs, thinkMsMin);
  return {
    ...plan,
    workload: { ...workload, clients: 2, routedClients: 1, thinkMs, paddingBytes: 0 },
    faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs),
  };
}
