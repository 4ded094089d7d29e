import type { RoleKind } from "../../../../raft/effects.ts";
import type { NodeState } from "../lifecycle.ts";

/** The inputs of a health check. */
export interface HealthFacts {
  readonly state: NodeState;
  /** Why the node cannot participate in its cluster yet, or `undefined` if it can. */
  readonly waitsFor?: string | undefined;
  /** The members that refuse this node's connections, each with a message. */
  readonly refusals?: ReadonlyMap<number, string> | undefined;
  /** The report of damaged pages. The node still serves the other keys. */
  readonly damage?: string | undefined;
  readonly role: RoleKind;
  /** Whether the node is a learner that will be needed as a voter once it has caught up. */
  readonly awaitsVote: boolean;
  readonly leaderId: number | undefined;
  readonly leaderReady: boolean;
  /** Time since a non-leader last heard from a leader. */
  readonly leaderSilentMs: number;
  /** How long the oldest pending disk write has been in progress. */
  readonly diskWaitMs: number;
  /** Whether the disk has space for another log segment. */
  readonly hasRoom: boolean;
  /** The time for which the event loop was blocked, minus the time it has run freely since. */
  readonly loopOwedMs: number;
}

export interface Health {
  /** False if the node should be restarted. */
  readonly live: boolean;
  /** Whether the node should receive traffic. */
  readonly ready: boolean;
  /** Whether the node is a ready leader. */
  readonly primary: boolean;
  /** Whether the node is ready and follows a leader. */
  readonly replica: boolean;
  /** Human-readable problems, including those that leave the node ready, such as a full disk. */
  readonly reasons: readonly string[];
}

/** A disk counts as hung when a write takes this long. */
export const DISK_HANG_MS = 10_000;
/**
 * A node is not ready after this long without hearing from a leader. Even an unlucky election takes
 * less time with the default one-second timeout.
 */
export const LEADER_SILENT_MS = 5_000;
/** A `loopOwedMs` above this means the event loop was blocked for most of the last few seconds. */
export const LOOP_OWED_MS = 5_000;

/**
 * Computes node health for all health endpoints. A hung event loop never reaches this code: the
 * probe times out, and later probes report the stall. A separate health thread would be wrong, as
 * it would respond for a node that serves no requests. The liveness check fails only for problems
 * that a restart might fix, so a full disk does not fail it.
 */
export function judgeHealth(facts: HealthFacts): Health {
  const fatal = whyNotLive(facts);
  const hindering = whyNotReady(facts);
  const harmless = facts.hasRoom
    ? []
    : ["the disk is full: the node rejects writes while it is leader"];
  const live = fatal.length === 0;
  const ready = live && hindering.length === 0;
  const leads = facts.role === "leader";
  const reasons = [...fatal, ...hindering, ...harmless, ...(facts.damage ? [facts.damage] : [])];
  return { live, ready, primary: ready && leads, replica: ready && !leads, reasons };
}

/** Lists the problems that a restart might fix, which excludes a full disk. */
function whyNotLive({ state, diskWaitMs, hasRoom }: HealthFacts): string[] {
  const reasons: string[] = [];
  if (state !== "running") reasons.push(`the node state is ${state}`);
  if (diskWaitMs >= DISK_HANG_MS && hasRoom) {
    reasons.push(`a disk write has been stalled for ${secondsOf(diskWaitMs)}`);
  }
  return reasons;
}

function whyNotReady(facts: HealthFacts): string[] {
  const { role, awaitsVote, leaderId, leaderReady, leaderSilentMs } = facts;
  const { diskWaitMs, hasRoom, loopOwedMs } = facts;
  const refusals = facts.refusals ?? new Map<number, string>();
  if (facts.waitsFor !== undefined) return [facts.waitsFor, ...refusals.values()];
  const reasons: string[] = [];
  if (role === "leader") {
    if (!leaderReady) reasons.push("the node is leader but cannot serve yet");
  } else if (leaderId === undefined) {
    reasons.push("the node has no leader", ...refusals.values());
  } else if (leaderSilentMs >= LEADER_SILENT_MS) {
    reasons.push(`no contact with a leader for ${secondsOf(leaderSilentMs)}`, ...refusals.values());
  } else if (refusals.has(leaderId)) {
    // The node hears the leader, but can neither forward requests to it nor be elected.
    reasons.push(...refusals.values());
  } else if (awaitsVote) {
    // A rolling restart must not move on to the next node yet, or it could break quorum.
    reasons.push("the node is catching up and is not a voter yet");
  }
  if (diskWaitMs >= DISK_HANG_MS && !hasRoom) {
    reasons.push(`the log has been waiting for disk space for ${secondsOf(diskWaitMs)}`);
  }
  if (loopOwedMs > LOOP_OWED_MS) {
    reasons.push("the event loop was blocked for most of the last few seconds");
  }
  return reasons;
}

function secondsOf(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(1)} s`;
}
