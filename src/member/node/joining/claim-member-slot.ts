import { EngineError, type EngineErrorCode, isEngineError } from "../../../base/errors.ts";
import type { Term } from "../../../base/ids.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { Backoff } from "../../../base/timing/backoff.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { DirectoryStart, NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { maskedInstanceId } from "../members/instance-mask.ts";
import {
  decodeGreeting,
  encodeGreetRequest,
  type Greet,
  type Greeting,
} from "../members/introduction.ts";
import type { GivenAddress } from "../members/member-search.ts";
import { refuseOldRelease } from "../members/old-release.ts";
import { otherInitialMembers } from "../members/other-initial-members.ts";
import type { PeerProof } from "../members/peer-proof.ts";
import { RESCUE_ADVICE } from "../members/rescue-advice.ts";
import type { Connect } from "./join-caller.ts";
import { type Attempt, attemptToJoin, type Joined, type Joining } from "./join-cluster.ts";

/**
 * The instance ID with which a node joins when its data directory is empty. It is saved once the
 * leader is willing to admit the node. After a crash mid-join, the node keeps this identity and
 * knows that its former membership may already have been removed.
 */
export interface PendingInstance {
  /** Returns the saved ID, or `undefined` if none has been generated. */
  known(): Promise<string | undefined>;
  /** Generates an ID and resolves once it is durable. */
  draw(): Promise<string>;
  forget(): Promise<void>;
}

export interface MemberSlotSetup {
  /** The identity of the empty data directory. */
  readonly identity: NodeIdentity;
  readonly start: DirectoryStart | undefined;
  readonly term: Term;
  /** The `host:port` that this node advertises to the cluster. */
  readonly address: string;
  /** Peer addresses from the current settings, which override those in the data directory. */
  readonly addresses?: readonly GivenAddress[] | undefined;
  /** Whether the node may replace a lost data directory. */
  readonly mayReplace: boolean;
  readonly pending: PendingInstance;
  readonly greet: Greet;
  readonly connect: Connect;
  readonly secret?: PeerProof | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal?: CancelSignal | undefined;
}

const pauseFirstMs = 100;
const pauseMaxMs = 2_000;
/** Grace period before a refusal is final. A voter being replaced is briefly not a member. */
const refusedForMs = 5_000;
/** Timeout of one join attempt, long enough for a live leader to change the membership. */
const attemptMs = 12_000;

/**
 * Asks the other initial members about this node, whose log is empty. If the cluster has data and
 * the node must join, waits indefinitely for the leader to admit it. Resolves to `undefined` if
 * there is nothing to join, and the node then starts normally (`ClusterBootstrap`).
 *
 * @throws EngineError `NODE_REPLACED` if the leader refuses the node permanently;
 *   `VERSION_MISMATCH` if the cluster runs a release before 0.6.0
 */
export async function claimMemberSlot(setup: MemberSlotSetup): Promise<Joined | undefined> {
  const { clock, logger, signal, pending } = setup;
  let slot: MemberSlot | undefined;
  let lastLogged = "";
  let refusedSinceMs: number | undefined;
  const backoff = new Backoff({ firstMs: pauseFirstMs, maxMs: pauseMaxMs });
  for (;;) {
    const pauseMs = backoff.nextMs();
    signal?.throwIfAborted();
    const newest = await newestHandshake(setup);
    const tooOld = newest && refuseOldRelease(newest.from);
    if (tooOld !== undefined) throw new EngineError("VERSION_MISMATCH", tooOld);
    const instanceId = await pending.known();
    if (newest !== undefined) slot = slotFor(setup, newest, instanceId);
    if (slot === undefined) return undefined;
    const attempt = await attemptToClaim(setup, slot, instanceId);
    if (attempt.kind !== "refused") refusedSinceMs = undefined;
    else {
      refusedSinceMs ??= clock.nowMs();
      if (clock.nowMs() - refusedSinceMs >= refusedForMs) {
        await pending.forget();
        throw new EngineError("NODE_REPLACED", attempt.why);
      }
    }
    if (attempt.kind === "joined") return attempt.joined;
    if (attempt.kind === "welcome") {
      await pending.draw();
      continue;
    }
    if (attempt.why !== lastLogged) {
      const advice = newest?.leaderAddress === undefined ? `. ${RESCUE_ADVICE}` : "";
      logger.warn(
        `this node has no data and is waiting to rejoin its cluster: ${attempt.why}${advice}`,
      );
      lastLogged = attempt.why;
    }
    await sleep(clock, pauseMs, { signal, ref: false });
  }
}

/** A refusal that retrying will not fix. */
interface Refused {
  readonly kind: "refused";
  readonly why: string;
}

/** The member slot that an empty node can request from the leader. */
interface MemberSlot {
  /** The instance ID of the node's previous directory, if one is recorded. */
  readonly replaces: string | undefined;
}

function slotFor(
  { mayReplace }: MemberSlotSetup,
  { standing, mustJoin, knownAs }: Greeting,
  pending: string | undefined,
): MemberSlot | undefined {
  const slot = { replaces: knownAs };
  const hasJoined =
    pending !== undefined && (knownAs === pending || knownAs === maskedInstanceId(pending));
  switch (standing) {
    case "replaced":
      return mayReplace || hasJoined ? slot : undefined;
    case "removed":
      // The removal may have been for another member or for this node. Only the leader knows.
      return mayReplace ? slot : undefined;
    case "known":
    case "unknown":
      return mustJoin ? slot : undefined;
    default:
      return undefined;
  }
}

async function attemptToClaim(
  setup: MemberSlotSetup,
  { replaces }: MemberSlot,
  pending: string | undefined,
): Promise<Attempt | Refused> {
  const { identity, address, addresses, clock, logger, signal, connect, secret } = setup;
  const { nodeId, clusterId, instanceId } = identity;
  const joining: Joining = {
    endpoints: otherInitialMembers(identity, addresses).map((member) => member.address),
    nodeId,
    address,
    joinAs: "promotable",
    instanceId: pending ?? instanceId,
    replaces,
    // If a member has already recorded this same empty directory, nothing was lost.
    hasLostDirectory: replaces !== instanceId,
    onlyAsks: pending === undefined,
    cluster: { id: clusterId },
    ...{ clock, logger, signal, connect, secret },
  };
  try {
    return await attemptToJoin(joining, clock.nowMs() + attemptMs);
  } catch (error) {
    if (!isEngineError(error)) throw error;
    return { kind: final.has(error.code) ? "refused" : "again", why: error.message };
  }
}

/**
 * Refusals that are final. Others may clear up once all members run the same version and settings.
 */
const final: ReadonlySet<EngineErrorCode> = new Set([
  "INVALID_REQUEST",
  "INVALID_ADDRESS",
] as const);

/** Returns the handshake response of the verified member with the highest applied index. */
async function newestHandshake(setup: MemberSlotSetup): Promise<Greeting | undefined> {
  const { identity, addresses, start, term, greet, secret } = setup;
  const { clusterId, nodeId, instanceId } = identity;
  const headers = secret?.sign({}, identity) ?? {};
  const from = { clusterId, nodeId, instanceId, hasData: false, start, term };
  const request = encodeGreetRequest(from);
  const answers = otherInitialMembers(identity, addresses).map(async ({ id, address }) => {
    const heard = await greet(address, request, headers);
    const greeting = typeof heard === "string" ? undefined : decodeGreeting(heard.body);
    if (typeof heard === "string" || greeting === undefined) return undefined;
    const isMember = greeting.from.nodeId === id && greeting.from.clusterId === clusterId;
    const isProved = secret?.refuse(heard.headers, greeting.from) === undefined;
    return isMember && isProved ? greeting : undefined;
  });
  let newest: Greeting | undefined;
  for (const greeting of await Promise.all(answers)) {
    if (greeting === undefined) continue;
    if (newest === undefined || greeting.lastApplied > newest.lastApplied) newest = greeting;
  }
  return newest;
}
