import { isEngineError } from "../../base/errors.ts";
import { connectLazilyOver } from "../../client/remote/connect.ts";
import { SimulatedTransport } from "../client/simulated-transport.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { STRANGER_CLUSTER_ID, STRANGER_VALUE } from "../cluster/stranger.ts";
import type { ClusterPlan } from "../swarm/plan.ts";
import { WorldClock } from "../world/world-clock.ts";

/** Writes made after the foreign node has exited and its address leads to our cluster again. */
const lateWrites = 2;

/**
 * A client of a foreign cluster, whose endpoints wrongly include a node of the cluster under test.
 */
export async function runStrangerClient(
  cluster: Cluster<ClusterPlan>,
  stranger: SimulatedNode,
): Promise<void> {
  const { world, coverage, plan, nodes } = cluster;
  const name = `${STRANGER_VALUE} ${stranger.id}`;
  const random = cluster.random.split(name);
  const clusterId = STRANGER_CLUSTER_ID;
  const transport = new SimulatedTransport({ cluster, name, place: 0, random, clusterId });
  const endpoints = random.shuffle([...new Set([stranger.address, random.pick(nodes).address])]);
  const timeoutMs = plan.raft.electionTimeoutMs;
  const ports = { transport, clock: new WorldClock(world), random };
  const client = connectLazilyOver(ports, endpoints, { timeoutMs });
  for (let write = 1, late = 0; late < lateWrites; write++) {
    if (stranger.process === undefined) late += 1;
    try {
      await client.put("stranger", `${name}.${write}`);
      coverage.add("client of another cluster answered");
    } catch (error) {
      if (!isEngineError(error)) throw error;
    }
    await world.sleep(timeoutMs / 2);
  }
  await client.close();
}
