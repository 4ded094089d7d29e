import type { HistoryOperation } from "../checkers/history.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Prng } from "../prng.ts";
import { brokenOf } from "../run-helpers.ts";
import type { Caller } from "./call.ts";
import { EmbeddedCaller } from "./embedded-caller.ts";
import { RoutedCaller } from "./routed-caller.ts";
import { SimulatedClient } from "./simulated-client.ts";

/**
 * Creates a run's clients, which record into `history`. Half of the remote clients share a node's
 * machine and partitions. Half of the embedded ones let their node forward calls.
 *
 * At least one client stays off the permanently broken nodes, so that some calls succeed.
 */
export function drawClients(cluster: Cluster, history: HistoryOperation[]): SimulatedClient[] {
  const { clients, routedClients } = cluster.plan.workload;
  const broken = brokenOf(cluster.plan).map(({ id }) => id);
  let cutOff = 0;

  function placeOf(random: Prng): number {
    const place = random.chance(0.5) ? random.pick(cluster.nodes).id : 0;
    if (broken.includes(place)) cutOff += 1;
    return cutOff === clients ? 0 : place;
  }

  function callerOf(index: number, random: Prng): Caller {
    return index < routedClients
      ? new RoutedCaller(cluster, `routed ${index + 1}`, placeOf(random), random)
      : new EmbeddedCaller(cluster, random, { forwards: random.chance(0.5) });
  }

  return Array.from({ length: clients }, (_, index) => {
    const id = `c${index + 1}`;
    const random = cluster.random.split(`client ${id}`);
    const caller = callerOf(index, random.split("caller"));
    return new SimulatedClient(cluster, id, random, caller, history);
  });
}
