import { setTimeout as pause } from "node:timers/promises";
import { type Host, OUTSIDE } from "../network/host.ts";
import {
  allHosts,
  awaitLeader,
  drawTimeouts,
  type Fault,
  type FaultContext,
  minorityOf,
} from "./fault.ts";

/** A one-way link between two hosts. */
type Link = readonly [from: Host, to: Host];

/** Partitions the leader and the clients on its host from the rest. */
export const isolateLeader: Fault = async (context) => {
  const leader = await awaitLeader(context);
  return leader !== undefined && (await split(context, [leader]));
};

/** Partitions a random minority from the rest. */
export const splitMinority: Fault = (context) => {
  const { random, cluster } = context;
  const size = random.between(1, minorityOf(context));
  return split(context, random.shuffle(cluster.nodes).slice(0, size));
};

/** The leader can send but not receive, or vice versa. */
export const leaderOneWay: Fault = async (context) => {
  const leader = await awaitLeader(context);
  if (leader === undefined) return false;
  return await blockFor(context, oneWay(context, leader));
};

/** A follower can send but not receive, or vice versa. */
export const followerOneWay: Fault = async (context) => {
  const { cluster, random } = context;
  const leader = await awaitLeader(context);
  const follower = random.pick(cluster.nodes.filter((node) => node !== leader));
  return await blockFor(context, oneWay(context, follower));
};

/** Two nodes cannot reach each other, while the rest can reach both. */
export const cutOneLink: Fault = (context) => {
  const { random, cluster } = context;
  const [one, other] = random.shuffle(cluster.nodes);
  return blockFor(context, between([one!], [other!]));
};

async function split(context: FaultContext, side: readonly Host[]): Promise<boolean> {
  const { random, cluster } = context;
  const rest: Host[] = cluster.nodes.filter((node) => !side.includes(node));
  // The outside clients may be on either side, or reach both.
  const where = random.pick(["with the few", "with the many", "both"] as const);
  const few = where === "with the few" ? [...side, OUTSIDE] : side;
  const many = where === "with the many" ? [...rest, OUTSIDE] : rest;
  return await blockFor(context, between(few, many));
}

function oneWay(context: FaultContext, node: Host): Link[] {
  const { random } = context;
  const isDeaf = random.chance(0.5);
  const includesOutside = random.chance(0.3);
  return allHosts(context)
    .filter((host) => host !== node && (includesOutside || host !== OUTSIDE))
    .map((host) => (isDeaf ? [host, node] : [node, host]));
}

function between(one: readonly Host[], other: readonly Host[]): Link[] {
  return one.flatMap((a) =>
    other.flatMap((b): Link[] => [
      [a, b],
      [b, a],
    ]),
  );
}

/** Blocks the links for a while. Resolves to true only if some traffic was actually held back. */
async function blockFor(context: FaultContext, links: readonly Link[]): Promise<boolean> {
  const { network, note, random } = context;
  const blockMs = drawTimeouts(context, 0.5, 10);
  const arrives = random.chance(0.5);
  const fate = arrives ? "then delivered" : "then reset";
  note(
    `${links.map(([from, to]) => `${from}>${to}`).join(" ")} blocked for ${blockMs} ms, ${fate}`,
  );
  const before = await network.heldBack();
  await Promise.all(links.map(([from, to]) => network.block(from, to)));
  try {
    await pause(blockMs);
  } finally {
    if (!arrives) await Promise.all(links.map(([from, to]) => network.cut(from, to)));
    await Promise.all(links.map(([from, to]) => network.unblock(from, to)));
  }
  return (await network.heldBack()) > before;
}
