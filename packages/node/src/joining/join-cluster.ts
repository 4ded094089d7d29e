import {
  type CancelSignal,
  type Clock,
  EngineError,
  type EngineErrorCode,
  LOG_ORIGIN,
  type Logger,
  type LogIndex,
  type Member,
  type NodeId,
  type NodeIdentity,
  nodeId,
  sleep,
} from "@d-engine/core";
import { cluster, common, create, toBinary } from "@d-engine/proto";
import type { PeerProof } from "../members/peer-proof.js";
import { type CallNodeOptions, type Connect, callNode } from "./join-caller.js";

/** Whether a node that joins becomes a voter once it has caught up, or never. */
export type JoinAs = "promotable" | "readOnly";

export interface JoinOptions {
  /** `host:port` of nodes of the cluster; one that answers is enough. */
  readonly endpoints: readonly string[];
  readonly nodeId: NodeId;
  /** `host:port` under which the cluster is to reach this node. */
  readonly address: string;
  readonly joinAs: JoinAs;
  /** Of the directory that joins: the same in every attempt. */
  readonly instanceId: string;
  /** The directory of this very node that it takes the place of. @defaultValue none */
  readonly replaces?: string | undefined;
  /**
   * Whether that directory, or any other that the node had before, was lost, so that the leader decides when its place
   * is free.
   * @defaultValue false
   */
  readonly hasLostDirectory?: boolean | undefined;
  /** The cluster to join. @defaultValue that of the first endpoint that answers */
  readonly clusterId?: string | undefined;
  /** Milliseconds until giving up. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly connect: Connect;
  /** What this node has to prove to know; `undefined`: nothing. */
  readonly secret?: PeerProof | undefined;
  readonly signal?: CancelSignal | undefined;
}

/** What a node is once it was taken in. */
export interface Joined {
  readonly identity: NodeIdentity;
  /** `host:port` of the leader that took it in. */
  readonly leader: string;
  /** Whether that leader has a snapshot of the state. */
  readonly hasSnapshot: boolean;
}

/** How a round of attempts ended. */
export type Attempt =
  | { readonly kind: "joined"; readonly joined: Joined }
  /** The leader would take this node in; it has not done so yet. */
  | { readonly kind: "welcome" }
  /** Worth another try; `why` is for people. */
  | { readonly kind: "again"; readonly why: string };

/**
 * Asks a running cluster to take this node in as a learner, and resolves to who it is from then
 * on, and where to begin. An attempt whose answer is lost is repeated, which does nothing twice.
 *
 * @throws EngineError `INVALID_REQUEST` with the leader's reason, `CLUSTER_UNAVAILABLE` after
 *   `timeoutMs` with what each endpoint said last, `UNIMPLEMENTED` by nodes that cannot do it
 */
export async function joinCluster(given: JoinOptions): Promise<Joined> {
  const options = { ...given, cluster: { id: given.clusterId } };
  const { clock, logger, signal, timeoutMs } = options;
  const deadlineMs = clock.nowMs() + timeoutMs;
  let told = "";
  for (;;) {
    const attempt = await attemptToJoin(options, deadlineMs);
    if (attempt.kind === "joined") return attempt.joined;
    signal?.throwIfAborted();
    const why = attempt.kind === "again" ? attempt.why : "";
    if (clock.nowMs() + pauseMs >= deadlineMs) {
      const message = `the cluster did not accept this node within ${timeoutMs} ms: ${why}`;
      throw new EngineError("CLUSTER_UNAVAILABLE", message);
    }
    if (why !== told) logger.info(`joining, asking again: ${why}`);
    told = why;
    await sleep(clock, pauseMs, { ref: false });
  }
}

/**
 * Asks each endpoint once for the leader, and that one to take this node in. With `onlyAsks` it is asked
 * whether it would, and changes nothing.
 *
 * @throws EngineError for refusals that asking again would not change
 */
export async function attemptToJoin(options: Joining, deadlineMs: number): Promise<Attempt> {
  const reasons: string[] = [];
  for (const endpoint of options.endpoints) {
    options.signal?.throwIfAborted();
    const leader = await findLeader(endpoint, options, deadlineMs);
    const attempt =
      leader.kind === "found" ? await join(leader.address, options, deadlineMs) : leader;
    if (attempt.kind !== "again") return attempt;
    reasons.push(attempt.why);
  }
  return { kind: "again", why: [...new Set(reasons)].join("; ") };
}

/** With the cluster as it is known by now: a leader that is named must not be one of another. */
export type Joining = Omit<JoinOptions, "timeoutMs" | "clusterId"> &
  Pick<CallNodeOptions, "cluster"> & { readonly onlyAsks?: boolean };

type FoundLeader =
  | { readonly kind: "found"; readonly address: string }
  | { readonly kind: "again"; readonly why: string };

async function findLeader(
  endpoint: string,
  {
    nodeId: id,
    instanceId,
    address,
    logger,
    clock,
    signal,
    connect,
    secret,
    cluster: meant,
  }: Joining,
  deadlineMs: number,
): Promise<FoundLeader> {
  const schema = cluster.LeaderDiscoveryRequestSchema;
  const request = toBinary(schema, create(schema, { nodeId: id, requesterAddress: address }));
  const timeoutMs = Math.max(1, Math.min(discoverTimeoutMs, deadlineMs - clock.nowMs()));
  const answer = await callNode(endpoint, "discoverLeader", request, {
    connect,
    timeoutMs,
    signal,
    secret,
    who: { nodeId: id, instanceId },
    cluster: meant,
  });
  if (answer.kind === "failed") return { kind: "again", why: answer.failure.message };
  const { leaderId, leaderAddress } = answer.body;
  logger.info(`joining: ${endpoint} names node ${leaderId} at ${leaderAddress} as the leader`);
  return { kind: "found", address: leaderAddress };
}

async function join(leader: string, options: Joining, deadlineMs: number): Promise<Attempt> {
  const { nodeId: id, address, joinAs, instanceId, replaces, clock, logger, signal } = options;
  const { hasLostDirectory = false, onlyAsks = false } = options;
  const request = create(cluster.JoinRequestSchema, {
    nodeId: id,
    nodeRole: common.NodeRole.LEARNER,
    address,
    status: joinAs === "readOnly" ? common.NodeStatus.READ_ONLY : common.NodeStatus.PROMOTABLE,
    instanceId,
    replacesInstanceId: replaces ?? "",
    hasLostDirectory,
    onlyAsks,
  });
  const bytes = toBinary(cluster.JoinRequestSchema, request);
  const who = { nodeId: id, instanceId };
  const timeoutMs = Math.max(1, Math.min(joinTimeoutMs, deadlineMs - clock.nowMs()));
  const { connect, secret, cluster: meant } = options;
  const call = { connect, timeoutMs, signal, secret, who, cluster: meant };
  const answer = await callNode(leader, "joinCluster", bytes, call);
  if (answer.kind === "answered") {
    if (onlyAsks) return { kind: "welcome" };
    logger.info(`joined: node ${id} is a learner as of entry ${answer.body.joinedAt}`);
    const identity = identityOf(answer.body, options);
    const hasSnapshot = answer.body.snapshotMetadata !== undefined;
    return { kind: "joined", joined: { identity, leader, hasSnapshot } };
  }
  const { failure } = answer;
  if (failure.kind === "refused" && FINAL.has(failure.code)) {
    throw new EngineError(failure.code, `the cluster refuses this node: ${failure.message}`);
  }
  return { kind: "again", why: failure.message };
}

/** Asking again would not help. Everything else may be over soon, the loss of an answer too. */
const FINAL: ReadonlySet<EngineErrorCode> = new Set<EngineErrorCode>([
  "INVALID_REQUEST",
  "INVALID_ADDRESS",
  "UNIMPLEMENTED",
  "INVALID_RESPONSE",
  "PERMISSION_DENIED",
]);

/** @throws EngineError `INVALID_RESPONSE` for an answer that a node cannot be made of */
function identityOf(
  { clusterId, bootstrap, joinedAt }: cluster.JoinResponse,
  { nodeId: id, instanceId }: Joining,
): NodeIdentity {
  const first = bootstrap?.nodes ?? [];
  const index = Number(joinedAt);
  if (!/^[0-9a-f]{32}$/.test(clusterId) || first.length === 0 || !(index > 0)) {
    throw new EngineError(
      "INVALID_RESPONSE",
      "the leader's answer does not say what the new member needs; do all nodes run this version?",
    );
  }
  const members = first.map(
    (member): Member => ({ id: nodeId(member.id), address: member.address, status: "active" }),
  );
  return {
    nodeId: id,
    clusterId,
    instanceId,
    bootstrap: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
    joinedAt: index as LogIndex,
  };
}

const discoverTimeoutMs = 2_000;
const joinTimeoutMs = 10_000;
const pauseMs = 300;
