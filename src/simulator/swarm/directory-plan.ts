import { Prng } from "../prng.ts";
import { drawFault, drawPlan } from "./draw-plan.ts";
import type { Fault, Plan } from "./plan.ts";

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
  const rollback = voters === 3 && drawRollback(new Prng(seed).split("rollback"), raft);
  const thinkMs = Math.max(workload.thinkMs, thinkMsMin);
  return {
    ...plan,
    workload: { ...workload, clients: 2, routedClients: 1, thinkMs, paddingBytes: 0 },
    faults: rollback ? [rollback] : [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs),
  };
}

/**
 * Sometimes draws a rollback that no running member can notice. It is the only fault of its plan,
 * because it needs two elections and some writes to go well.
 */
function drawRollback(random: Prng, { electionTimeoutMs }: Plan["raft"]): Fault | undefined {
  if (!random.chance(0.2)) return undefined;
  return {
    kind: "setBack",
    atMs: random.between(2, 3) * electionTimeoutMs,
    target: random.between(0, 3),
    afterMs: random.between(2, 4) * electionTimeoutMs,
    level: random.pick(["files", "volume"] as const),
    whileRunning: random.chance(0.3),
    awaitsWitnesses: false,
    hidesWitnesses: true,
  };
}
