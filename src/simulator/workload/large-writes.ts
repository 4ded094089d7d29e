import type { Cluster } from "../cluster/cluster.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { SMALL_SEGMENT_BYTES, segmentBytesAt } from "../swarm/mixed-limits.ts";
import { EmbeddedCaller } from "./embedded-caller.ts";

/** Schedules the plan's writes that exceed the limits of a member with small segments. */
export function planLargeWrites(cluster: Cluster): void {
  const { plan, world, coverage } = cluster;
  plan.limits?.largeWrites.forEach(({ atMs, bytes }, at) => {
    world.schedule(atMs, () => {
      void putLarge(cluster, `large-${at}`, bytes).then((isStored) => {
        if (isStored) coverage.add("large write stored");
      });
    });
  });
}

/** Smallest limit: a leader refuses a write that exceeds the limits of a connected member. */
export async function smallestLimitHolds(
  cluster: Cluster,
  connected: readonly SimulatedNode[],
): Promise<void> {
  const { plan, world, witness } = cluster;
  if (plan.limits === undefined) return;
  const small = connected.find(
    ({ id, incarnation }) => segmentBytesAt(plan, id, incarnation) === SMALL_SEGMENT_BYTES,
  );
  if (small === undefined) return;
  let isStored: boolean | undefined;
  void putLarge(cluster, "large-last", SMALL_SEGMENT_BYTES).then((stored) => {
    isStored = stored;
  });
  await world.run(world.nowMs + 2 * plan.workload.timeoutMs, () => isStored !== undefined);
  if (isStored)
    witness.report("limits", `a write beyond the limits of node ${small.id} was stored`);
}

/** Resolves to whether the leader acknowledged the write. */
async function putLarge(cluster: Cluster, value: string, paddingBytes: number): Promise<boolean> {
  const asked = { leader: cluster.leader?.id, paddingBytes };
  const caller = new EmbeddedCaller(cluster, cluster.random.split(value), asked);
  const call = await caller.call({ op: "put", key: "large", value, consistency: "linearizable" });
  return call?.answer.status === "ok";
}
