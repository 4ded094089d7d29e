import { DIVERGENCE_RULE } from "./checkers/no-silent-divergence.ts";
import { isQuorumOf } from "./checkers/roster.ts";
import type { Cluster } from "./cluster/cluster.ts";
import type { SimulatedNode } from "./cluster/simulated-node.ts";
import type { FaultInjector } from "./swarm/inject-faults.ts";

/** Time for the members to reconnect, elect a leader and exchange their reports. */
const settleTimeouts = 30;
const settleMs = 10_000;

/** The rules that a directory breaks directly by forgetting its votes and entries. */
const lossRules = ["I1", "I3", "I4", "I5", "I7", "I8", "I13", "C1 violation"];
/** The rules that assume a single history. They fail after a loss, but alone show another bug. */
const historyRules = ["I12", "T3", "C2", "false alarm"];

/** Whether an unsafe copy was used, and a rule has failed that shows the loss. */
export function hasLostWrites({ mayLoseWrites, witness }: Cluster): boolean {
  return mayLoseWrites && lossRules.some((rule) => witness.isBroken(rule));
}

/** Stops checking the rules that a lost write breaks. All others still apply. */
export function excuseLoss({ witness }: Cluster): void {
  witness.excuse((rule) => lossRules.includes(rule) || historyRules.includes(rule));
}

/**
 * Heals a cluster that has lost writes. Members may then refuse to serve, but no two may serve
 * different data, and a quorum of the others must have a leader.
 */
export async function healAfterLoss(cluster: Cluster, injector: FaultInjector): Promise<void> {
  const { world, witness, nodes, plan } = cluster;
  injector.heal([]);
  const pausedUntilMs = Math.max(world.nowMs, ...nodes.map(({ process }) => process?.nowMs ?? 0));
  await world.run(pausedUntilMs + settleMs + settleTimeouts * plan.raft.electionTimeoutMs);
  const serving = servingNodes(cluster);
  const leaders = serving.filter(({ takesWrites }) => takesWrites);
  for (const leader of leaders) {
    for (const node of serving.filter((other) => areMembers(leader, other))) {
      const index = cluster.divergence.firstDifference(leader.mirror, node.mirror);
      if (index === undefined) continue;
      const message = `node ${node.id} still serves data that differs from its leader's at ${index}`;
      witness.report(DIVERGENCE_RULE, message);
    }
  }
  const voter = serving.find((node) => hasQuorum(node, serving));
  if (leaders.length === 0 && voter !== undefined) {
    witness.report("L1", `node ${voter.id} has a quorum after a lost write, but no leader`);
  }
}

/** Describes a serving member that has not applied its leader's whole log, if there is one. */
export function findLagAfterLoss(cluster: Cluster): string | undefined {
  const serving = servingNodes(cluster);
  for (const leader of serving.filter(({ takesWrites }) => takesWrites)) {
    const { index } = leader.driver!.status().last;
    const lags = (node: SimulatedNode) =>
      areMembers(leader, node) && node.machine?.lastApplied !== index;
    const node = serving.find(lags);
    if (node === undefined) continue;
    return `node ${node.id} applied up to ${node.machine?.lastApplied}, but the leader's log ends at ${index}`;
  }
  return undefined;
}

/** Whether the node is a leader, or it and a leader count each other as members. */
export function isLed(cluster: Cluster, id: number): boolean {
  const serving = servingNodes(cluster);
  const node = serving.find((one) => one.id === id);
  return node !== undefined && serving.some((one) => one.takesWrites && areMembers(one, node));
}

/** The nodes that run, and neither wait for their peers nor dispute their data. */
export function servingNodes({ nodes }: Cluster): SimulatedNode[] {
  return nodes.filter(({ driver }) => driver?.serving && driver.waitsFor === undefined);
}

/** Judges by the node's own configuration, because the members may have committed different ones. */
function hasQuorum(node: SimulatedNode, serving: readonly SimulatedNode[]): boolean {
  const peers = serving.filter((other) => other.hasEntries && areMembers(node, other));
  return isQuorumOf(node.driver!.configuration, (id) => peers.some((peer) => peer.id === id));
}

/** A node that one side has removed belongs to another cluster, which is a documented limit. */
function areMembers(a: SimulatedNode, b: SimulatedNode): boolean {
  const lists = ({ driver }: SimulatedNode, { id }: SimulatedNode): boolean =>
    driver?.configuration.members.some((member) => member.id === id) === true;
  return lists(a, b) && lists(b, a);
}
