import { EngineError, type EngineErrorCode } from "../../../base/errors.ts";
import { LOG_ORIGIN, type LogIndex, type NodeId, nodeId } from "../../../base/ids.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { cluster, common, create, toBinary } from "../../../wire/proto/index.ts";
import type { PeerProof } from "../members/peer-proof.ts";
import { type CallNodeOptions, type Connect, callNode } from "./join-caller.ts";

/** Whether a joining node becomes a voter once caught up, or stays a learner. */
export type JoinAs = "promotable" | "readOnly";

export interface JoinOptions {
  /** The `host:port` addresses of cluster members. One reachable member is enough. */
  readonly endpoints: readonly string[];
  readonly nodeId: NodeId;
  /** The `host:port` that this node advertises to the cluster. */
  readonly address: string;
  readonly joinAs: JoinAs;
  /** The instance ID of the joining directory. It must be the same in every attempt. */
  readonly instanceId: string;
  /** The instance ID of this node's previous directory, to be replaced. @defaultValue none */
  readonly replaces?: string | undefined;
  /**
   * Whether a previous directory of this node was lost, in which case the leader decides when this
   * node may replace it.
   * @defaultValue false
   */
  readonly hasLostDirectory?: boolean | undefined;
  /** The cluster to join. @defaultValue the cluster of the first endpoint that responds */
  readonly clusterId?: string | undefined;
  /** Total timeout in milliseconds. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly connect: Connect;
  /** Proves that this node knows the cluster secret, if there is one. */
  readonly secret?: PeerProof | undefined;
  readonly signal?: CancelSignal | undefined;
}

/** The result of a successful join. */
export interface Joined {
  readonly identity: NodeIdentity;
  /** The `host:port` of the leader that admitted the node. */
  readonly leader: string;
  /** Whether that leader has a snapshot. */
  readonly hasSnapshot: boolean;
}

/** The outcome of one pass over the endpoints. */
export type Attempt =
  | { readonly kind: "joined"; readonly joined: Joined }
  /** The dry run succeeded: the leader would admit this node, but has not yet. */
  | { readonly kind: "welcome" }
  /** A retryable failure. `why` is a human-readable reason. */
  | { readonly kind: "again"; readonly why: string };

/**
 * Asks a running cluster to add this node as a learner, and resolves to its new identity and the
 * leader's address. Attempts are idempotent, so one whose response is lost is retried.
 *
 * @throws EngineError `INVALID_REQUEST` with the leader's reason; `CLUSTER_UNAVAILABLE` after
 *   `timeoutMs`, with each endpoint's last error; `UNIMPLEMENTED` if the nodes do not support
 *   joining
 */
export async function joinCluster(given: JoinOptions): Promise<Joined> {
  const options = { ...given, cluster: { id: given.clusterId } };
  const { clock, logger, signal, timeoutMs } = options;
  const deadlineMs = clock.nowMs() + timeoutMs;
  let lastLogged = "";
  for (;;) {
    const attempt = await attemptToJoin(options, deadlineMs);
    if (attempt.kind === "joined") return attempt.joined;
    signal?.throwIfAborted();
    const why = attempt.kind === "again" ? attempt.why : "";
    if (clock.nowMs() + pauseMs >= deadlineMs) {
      const message = `the cluster did not accept this node within ${timeoutMs} ms: ${why}`;
      throw new EngineError("CLUSTER_UNAVAILABLE", message);
    }
    if (why !== lastLogged) logger.info(`joining: retrying after a failed attempt: ${why}`);
    lastLogged = why;
    await sleep(clock, pauseMs, { ref: false });
  }
}

/**
 * Asks each endpoint once for the leader, and asks that leader to add this node. With `onlyAsks`,
 * this is a dry run that changes nothing.
 *
 * @throws EngineError for refusals that retrying would not fix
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

/** Join options plus the cluster ID learned so far, to avoid following a foreign leader. */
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
  logger.info(
    `joining: ${endpoint} reports that node ${leaderId} at ${leaderAddress} is the leader`,
  );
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
    throw new EngineError(failure.code, `the cluster refused this node: ${failure.message}`);
  }
  return { kind: "again", why: failure.message };
}

/** Errors that retrying cannot fix. All others, including a lost response, may be transient. */
const FINAL: ReadonlySet<EngineErrorCode> = new Set<EngineErrorCode>([
  "INVALID_REQUEST",
  "INVALID_ADDRESS",
  "UNIMPLEMENTED",
  "INVALID_RESPONSE",
  "PERMISSION_DENIED",
]);

/** @throws EngineError `INVALID_RESPONSE` if the response lacks a valid identity */
function identityOf(
  { clusterId, bootstrap, joinedAt }: cluster.JoinResponse,
  { nodeId: id, instanceId }: Joining,
): NodeIdentity {
  const first = bootstrap?.nodes ?? [];
  const index = Number(joinedAt);
  if (!/^[0-9a-f]{32}$/.test(clusterId) || first.length === 0 || !(index > 0)) {
    throw new EngineError(
      "INVALID_RESPONSE",
      "the leader's join response is incomplete; check that all nodes run this version",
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
