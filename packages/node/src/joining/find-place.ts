import {
  Backoff,
  type CancelSignal,
  type Clock,
  type DirectoryStart,
  EngineError,
  type EngineErrorCode,
  isEngineError,
  type Logger,
  type NodeIdentity,
  sleep,
  type Term,
} from "@d-engine/core";
import { firstOthers } from "../members/first-others.js";
import { maskedInstanceId } from "../members/instance-mask.js";
import {
  decodeGreeting,
  encodeGreetRequest,
  type Greet,
  type Greeting,
} from "../members/introduction.js";
import type { GivenAddress } from "../members/member-search.js";
import type { PeerProof } from "../members/peer-proof.js";
import type { Connect } from "./join-caller.js";
import { type Attempt, attemptToJoin, type Joined, type Joining } from "./join-cluster.js";

/**
 * The instance id with which an empty node joins, from the moment on at which the leader would take it in. After
 * a crash on the way the node is the same again, and knows that its place may already be free for it.
 */
export interface PendingInstance {
  /** `undefined` before it was drawn. */
  known(): Promise<string | undefined>;
  /** Resolves when it is durable. */
  draw(): Promise<string>;
  forget(): Promise<void>;
}

export interface PlaceSetup {
  /** Of the empty directory. */
  readonly identity: NodeIdentity;
  readonly start: DirectoryStart | undefined;
  readonly term: Term;
  /** `host:port` under which the cluster is to reach this node. */
  readonly address: string;
  /** Where the settings of this start have the others, if not where the data directory does. */
  readonly addresses?: readonly GivenAddress[] | undefined;
  /** Whether it may take the place of a directory that was lost. */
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
/** A silent voter that gives way to a learner is no member for a moment, before it is one again (rule F6). */
const refusedForMs = 5_000;
/** A leader that lives has changed the members by then, or asks to be asked again. */
const attemptMs = 12_000;

/**
 * Asks the other first members what they know of this node, whose log is empty. Where the cluster has data and
 * the node has to join, it waits until the leader takes it in, however long that is. Resolves to `undefined` when
 * there is nothing to join: the node starts as it is, and greets the others again (`ClusterBootstrap`).
 *
 * @throws EngineError `NODE_REPLACED` when the leader refuses it for a reason that does not pass by itself
 */
export async function findPlace(setup: PlaceSetup): Promise<Joined | undefined> {
  const { clock, logger, signal, pending } = setup;
  let place: Place | undefined;
  let told = "";
  let refusedSinceMs: number | undefined;
  const backoff = new Backoff({ firstMs: pauseFirstMs, maxMs: pauseMaxMs });
  for (;;) {
    const pauseMs = backoff.nextMs();
    signal?.throwIfAborted();
    const newest = await newestGreeting(setup);
    const instanceId = await pending.known();
    if (newest !== undefined) place = placeFor(setup, newest, instanceId);
    if (place === undefined) return undefined;
    const attempt = await attemptToTake(setup, place, instanceId);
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
    if (attempt.why !== told) {
      logger.warn(`this node is empty, and waits to be taken in by its cluster: ${attempt.why}`);
      told = attempt.why;
    }
    await sleep(clock, pauseMs, { signal, ref: false });
  }
}

/** For a reason that does not pass by itself. */
interface Refused {
  readonly kind: "refused";
  readonly why: string;
}

/** What an empty node may ask the leader for. */
interface Place {
  /** The directory that the node had before, as far as any is recorded. */
  readonly replaces: string | undefined;
}

function placeFor(
  { mayReplace }: PlaceSetup,
  { standing, mustJoin, knownAs }: Greeting,
  pending: string | undefined,
): Place | undefined {
  const place = { replaces: knownAs };
  const hasJoined =
    pending !== undefined && (knownAs === pending || knownAs === maskedInstanceId(pending));
  switch (standing) {
    case "replaced":
      return mayReplace || hasJoined ? place : undefined;
    case "removed":
      // Perhaps in favor of another member, or for this very node: the leader knows.
      return mayReplace ? place : undefined;
    case "known":
    case "unknown":
      return mustJoin ? place : undefined;
    default:
      return undefined;
  }
}

async function attemptToTake(
  setup: PlaceSetup,
  { replaces }: Place,
  pending: string | undefined,
): Promise<Attempt | Refused> {
  const { identity, address, addresses, clock, logger, signal, connect, secret } = setup;
  const { nodeId, clusterId, instanceId } = identity;
  const joining: Joining = {
    endpoints: firstOthers(identity, addresses).map((member) => member.address),
    nodeId,
    address,
    joinAs: "promotable",
    instanceId: pending ?? instanceId,
    replaces,
    // Its own directory, which is as empty, a member may have met already.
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

/** Whatever else a leader refuses with may be over when all members run the same version and settings. */
const final: ReadonlySet<EngineErrorCode> = new Set([
  "INVALID_REQUEST",
  "INVALID_ADDRESS",
] as const);

/** What the member says that has applied most, of those that answer and prove to be members. */
async function newestGreeting(setup: PlaceSetup): Promise<Greeting | undefined> {
  const { identity, addresses, start, term, greet, secret } = setup;
  const { clusterId, nodeId, instanceId } = identity;
  const headers = secret?.sign({}, identity) ?? {};
  const from = { clusterId, nodeId, instanceId, hasData: false, start, term };
  const request = encodeGreetRequest(from);
  const answers = firstOthers(identity, addresses).map(async ({ id, address }) => {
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
