import { setTimeout as pause } from "node:timers/promises";
import { allHosts, drawTimeouts, type Fault } from "./fault.ts";

/** Repeatedly resets connections, without blocking reconnects. */
export const resetConnections: Fault = async (context) => {
  const { random, network, note, cluster } = context;
  const times = random.between(1, 8);
  note(`resetting connections ${times} times`);
  for (let time = 0; time < times; time++) {
    const one = random.pick(cluster.nodes);
    const other = random.pick(allHosts(context));
    await network.cut(one, other);
    await pause(drawTimeouts(context, 0.02, 0.5));
  }
  return true;
};

/** Delays some one-way links, at worst enough to make heartbeats late. */
export const slowLinks: Fault = async (context) => {
  const { random, network, note } = context;
  const hosts = allHosts(context);
  const links = hosts.flatMap((from) =>
    hosts.filter((to) => to !== from && random.chance(0.4)).map((to) => [from, to] as const),
  );
  note(`delaying ${links.length} one-way links`);
  for (const [from, to] of links) network.delay(from, to, drawTimeouts(context, 0.01, 1.5));
  try {
    await pause(drawTimeouts(context, 1, 8));
  } finally {
    for (const [from, to] of links) network.delay(from, to, 0);
  }
  return links.length > 0;
};
