import { setTimeout as pause } from "node:timers/promises";
import type { Host } from "../network/host.ts";
import { nextPageFile } from "../page-files.ts";
import {
  awaitLeader,
  drawTimeouts,
  type Fault,
  type FaultContext,
  killableNodes,
  minorityOf,
} from "./fault.ts";

/** The probability that a node is killed again during startup. */
const killInStartShare = 0.25;
const killInStartMsMax = 800;
const checkpointWaitMs = 5_000;

/** `kill -9` of one node. */
export const killOne: Fault = async (context) => {
  const { cluster, random, onKillInCheckpoint } = context;
  const node = random.pick(killableNodes(context));
  if (onKillInCheckpoint && (await nextPageFile(cluster.dataDir(node), checkpointWaitMs)))
    onKillInCheckpoint();
  return await killAndRestart(context, [node]);
};

/** `kill -9` of the leader. */
export const killLeader: Fault = async (context) => {
  const leader = await killableLeader(context);
  return leader !== undefined && (await killAndRestart(context, [leader]));
};

/** `kill -9` of as many nodes as the cluster can tolerate losing. */
export const killMinority: Fault = (context) => {
  const some = context.random.shuffle(killableNodes(context)).slice(0, minorityOf(context));
  return killAndRestart(context, some);
};

/** `kill -9` of all nodes simultaneously. */
export const killAll: Fault = (context) => killAndRestart(context, killableNodes(context));

/** Gracefully restarts the leader, as in a rolling upgrade. */
export const restartLeader: Fault = async (context) => {
  const leader = await killableLeader(context);
  return leader !== undefined && (await closeAndRestart(context, leader));
};

/** Gracefully restarts a random node. */
export const restartOne: Fault = (context) =>
  closeAndRestart(context, context.random.pick(killableNodes(context)));

async function killableLeader(context: FaultContext): Promise<Host | undefined> {
  const leader = await awaitLeader(context);
  return leader !== undefined && killableNodes(context).includes(leader) ? leader : undefined;
}

async function killAndRestart(context: FaultContext, nodes: readonly Host[]): Promise<boolean> {
  const { cluster, note, random } = context;
  const downMs = drawTimeouts(context, 0.1, 6);
  note(`kill -9 of ${nodes.join(", ")}, down for ${downMs} ms`);
  const hits = await Promise.all(nodes.map((node) => cluster.kill(node)));
  await pause(downMs);
  await Promise.all(random.shuffle(nodes).map((node) => restart(context, node)));
  return hits.includes(true);
}

async function restart({ cluster, random, note }: FaultContext, node: Host): Promise<void> {
  if (!random.chance(killInStartShare)) return await cluster.start(node);
  const starting = cluster.start(node);
  await Promise.race([pause(random.between(1, killInStartMsMax)), starting]);
  note(`kill -9 of ${node} during startup`);
  await cluster.kill(node);
  await starting;
  await cluster.start(node);
}

async function closeAndRestart(context: FaultContext, node: Host): Promise<boolean> {
  const { cluster, note } = context;
  const downMs = drawTimeouts(context, 0.1, 4);
  note(`SIGTERM to ${node}, down for ${downMs} ms`);
  const hit = await cluster.closeGracefully(node);
  await pause(downMs);
  await cluster.start(node);
  return hit;
}
