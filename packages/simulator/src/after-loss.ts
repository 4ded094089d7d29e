import { DIVERGENCE_RULE } from "./checkers/no-silent-divergence.js";
import type { Cluster } from "./cluster/cluster.js";
import type { SimulatedNode } from "./cluster/simulated-node.js";
import type { FaultInjector } from "./swarm/inject-faults.js";

/** Time for the members to reconnect, elect a leader and exchange their reports. */
const settleTimeouts = 30;
const settleMs = 10_000;

/**
 * Continues a run in which a rollback that no member could prevent has broken an invariant. The loss
 * is excused, but no two members may go on serving different data.
 */
export async function checkLossIsDetected(
  cluster: Cluster,
  injector: FaultInjector,
): Promise<void> {
  const { world, witness, coverage, nodes, plan } = cluster;
  coverage.add("loss after an undetectable rollback");
  witness.keepOnly(DIVERGENCE_RULE);
  injector.heal([]);
  const pausedUntilMs = Math.max(world.nowMs, ...nodes.map(({ process }) => process?.nowMs ?? 0));
  await world.run(pausedUntilMs + settleMs + settleTimeouts * plan.raft.electionTimeoutMs);
  const serving = nodes.filter(({ driver }) => driver?.serving && driver.waitsFor === undefined);
  for (const leader of serving.filter(({ takesWrites }) => takesWrites)) {
    for (const node of serving.filter((other) => areMembers(leader, other))) {
      const index = cluster.divergence.firstDifference(leader.mirror, node.mirror);
      if (index === undefined) continue;
      const message = `node ${node.id} still serves data that differs from its leader's at ${index}`;
      witness.report(DIVERGENCE_RULE, message);
    }
  }
}

/** A node that one side has removed belongs to another cluster, which is a documented limit. */
function areMembers(a: SimulatedNode, b: SimulatedNode): boolean {
  const lists = ({ driver }: SimulatedNode, { id }: SimulatedNode): boolean =>
    driver?.configuration.members.some((member) => member.id === id) === true;
  return lists(a, b) && lists(b, a);
}
