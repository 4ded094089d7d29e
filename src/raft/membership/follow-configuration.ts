import { Progress } from "../progress/progress.ts";
import { voterSetsOf } from "../quorum/voter-sets.ts";
import { beginRound } from "../replication.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";
import { adaptToMembership, peersOf } from "../transitions.ts";

/**
 * Updates voters, role and progress to match the latest configuration in the log, committed or not
 * (paper §6). Call it after any append, truncation or snapshot install that may have changed or
 * committed the configuration.
 */
export function followConfiguration(node: RaftState): void {
  const { configuration } = node;
  if (configuration !== node.followed) {
    const peersBefore = new Set(peersOf(node));
    node.followed = configuration;
    node.voters = voterSetsOf(configuration);
    node.outbox.configuration = configuration;
    if (node.role.kind === "leader") followPeers(node, node.role, peersBefore);
  }
  if (node.role.kind !== "leader") adaptToMembership(node);
}

/**
 * Updates the leader's peers. A removed peer keeps receiving entries until it learns of its
 * removal. A new peer starts with fresh progress even if it reuses a removed id, since its log may
 * differ. A new round separates its responses from those to earlier messages.
 */
function followPeers(node: RaftState, leader: LeaderRole, before: ReadonlySet<number>): void {
  const { index } = node.configuration.logId;
  const peers = new Set(peersOf(node));
  for (const peer of leader.progress.keys()) {
    if (before.has(peer) && !peers.has(peer)) leader.departing.set(peer, { index });
  }
  const joining = [...peers].filter((peer) => !before.has(peer));
  for (const peer of joining) {
    const next = node.log.nextIndex;
    const firstRound = leader.rounds.current + 1;
    leader.departing.delete(peer);
    leader.progress.set(peer, new Progress(next, node.nowMs, node.options, firstRound));
  }
  if (joining.length > 0) beginRound(node, leader);
}
