import type { Cluster } from "../cluster/cluster.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { ClusterPlan } from "../swarm/plan.ts";

/** Allows for the operator's delay in replacing a member, and a node's retry delay. */
const pausesMs = 5_000;
const electionTimeouts = 30;

/**
 * Self-healing: if lost directories are replaced, every initial member that is still in the cluster
 * recovers within a bounded time. `copyMs` is the time to send one member a snapshot.
 */
export async function lostMembersReturn(
  cluster: Cluster<ClusterPlan>,
  copyMs: number,
): Promise<void> {
  const { plan, world, witness, nodes, roster, isFounded } = cluster;
  const { replaceAfterMs, raft } = plan;
  if (replaceAfterMs === undefined || !isFounded) return;
  // Use a fixed target: a member lags as long as writes outpace snapshots (seed 151).
  const committed = cluster.leader?.driver?.status().commitIndex ?? 0;
  const missing = (): readonly number[] => {
    // A machine that was wiped for a rejected addition is never started (seed 1786).
    const expected = nodes.filter((node) => node.isFirst && node.isEnrolled && roster.has(node.id));
    // An empty node knows only the initial members, which may all be gone (seed 17983050150086).
    const isCutOff = (node: SimulatedNode): boolean =>
      node.isDamaged &&
      !nodes.some((other) => other !== node && other.isFirst && roster.has(other.id));
    return expected
      .filter((node) => !isCutOff(node) && !hasRecovered(node, cluster, committed))
      .map(({ id }) => id);
  };
  const eachMs = replaceAfterMs + pausesMs + electionTimeouts * raft.electionTimeoutMs + copyMs;
  const withinMs = (missing().length + 1) * eachMs;
  await world.run(world.nowMs + withinMs, () => missing().length === 0);
  const left = missing();
  if (left.length === 0 || witness.violation !== undefined) return;
  witness.report(
    "L7",
    `node ${left.join(", ")} has not recovered ${Math.round(withinMs)} ms after the faults ended`,
  );
}

/** Self-healing: a voter that gave way to a learner is added again, even by a later leader. */
export async function replacedVotersReturn(
  { plan, world, witness, replacedVoters }: Cluster<ClusterPlan>,
  copyMs: number,
): Promise<void> {
  if (replacedVoters.missing.length === 0) return;
  const withinMs = pausesMs + electionTimeouts * plan.raft.electionTimeoutMs + copyMs;
  await world.run(world.nowMs + withinMs, () => replacedVoters.missing.length === 0);
  const { missing } = replacedVoters;
  if (missing.length === 0 || witness.violation !== undefined) return;
  witness.report("L7", `node ${missing.join(", ")} was replaced, and never added again`);
}

/** A rolled-back node need not be replaced if no peer saw its later incarnations. */
function hasRecovered(
  { driver, isDamaged, hasTwin }: SimulatedNode,
  cluster: Cluster<ClusterPlan>,
  committed: number,
): boolean {
  if (driver === undefined) return false;
  if (!isDamaged) return true;
  const { leaderId, commitIndex } = driver.status();
  return !hasTwin && leaderId === cluster.leader?.id && commitIndex >= committed;
}
