import type { Cluster } from "../cluster/cluster.js";
import type { SimulatedNode } from "../cluster/simulated-node.js";
import type { ClusterPlan } from "../swarm/plan.js";

/** What somebody waits for who replaces a member by hand, and a node between two questions. */
const pausesMs = 5_000;
const electionTimeouts = 30;

/**
 * L7: where lost directories are replaced, every first member that belongs to the cluster is back with a new one within
 * a bounded time, one after the other. `copyMs`: what it takes to send each of them a snapshot.
 */
export async function lostMembersReturn(
  cluster: Cluster<ClusterPlan>,
  copyMs: number,
): Promise<void> {
  const { plan, world, witness, nodes, roster, isFounded } = cluster;
  const { replaceAfterMs, raft } = plan;
  if (replaceAfterMs === undefined || !isFounded) return;
  // Not the newest entry: while clients write faster than snapshots travel, a member stays behind (seed 151).
  const committed = cluster.leader?.driver?.status().commitIndex ?? 0;
  const missing = (): readonly number[] => {
    // Nobody starts a machine that was emptied for an addition which was then refused (seed 1786).
    const expected = nodes.filter((node) => node.isFirst && node.isEnrolled && roster.has(node.id));
    // An empty node knows only the first members, and all of those may have been removed (seed 17983050150086).
    const isCutOff = (node: SimulatedNode): boolean =>
      node.isDamaged &&
      !nodes.some((other) => other !== node && other.isFirst && roster.has(other.id));
    return expected
      .filter((node) => !isCutOff(node) && !isBack(node, cluster, committed))
      .map(({ id }) => id);
  };
  const eachMs = replaceAfterMs + pausesMs + electionTimeouts * raft.electionTimeoutMs + copyMs;
  const withinMs = (missing().length + 1) * eachMs;
  await world.run(world.nowMs + withinMs, () => missing().length === 0);
  const left = missing();
  if (left.length === 0 || witness.violation !== undefined) return;
  witness.report(
    "L7",
    `node ${left.join(", ")} is not back ${Math.round(withinMs)} ms after the faults`,
  );
}

/** Who was set back to before a start that nobody met has lost nothing, and stays a member as it is. */
function isBack(
  { driver, isDamaged, hasTwin }: SimulatedNode,
  cluster: Cluster<ClusterPlan>,
  committed: number,
): boolean {
  if (driver === undefined) return false;
  if (!isDamaged) return true;
  const { leaderId, commitIndex } = driver.status();
  return !hasTwin && leaderId === cluster.leader?.id && commitIndex >= committed;
}
