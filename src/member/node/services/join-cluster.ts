import { EngineError } from "../../../base/errors.ts";
import { type LogIndex, type NodeId, nodeId } from "../../../base/ids.ts";
import type { NodeStatus } from "../../../raft/entry.ts";
import type { Member, MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { cluster, common, create, toBinary } from "../../../wire/proto/index.ts";
import type { ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import { isPlaceholderAddress } from "../driver/membership/member-addresses.ts";
import type { LocalNode, LocalNodeStatus } from "../kv-node/local-node.ts";
import { shortInstanceId } from "../members/instance-mask.ts";
import type { PeerProof } from "../members/peer-proof.ts";
import { snapshotMetadata } from "../members/snapshot-metadata.ts";
import { decodeRequest } from "../streams/decode-request.ts";
import type { ServeUnary } from "../streams/served-call.ts";
import { bootstrapMembership, clusterMembership, type OwnAddress } from "./cluster-view.ts";

/** The replicated record of which instance (data directory) owns each node id. */
export interface InstanceRecords {
  instanceOf(id: NodeId): string | undefined;
  /** Returns the index of the entry that removed this instance from the cluster, if any. */
  removalOf(id: NodeId, instanceId: string): LogIndex | undefined;
  /**
   * Returns the error that blocks replacing a lost directory, if any. If this method is omitted,
   * replacement is always blocked.
   */
  objectionTo?(id: NodeId, status: LocalNodeStatus): EngineError | undefined;
  record(id: NodeId, instanceId: string): Promise<void>;
  /** Reports a member's current address, which may have changed. */
  isAt?(id: NodeId, address: string): void;
}

/** An `InstanceRecords` that records nothing, for tests that do not depend on instance ids. */
export const NO_RECORDS: InstanceRecords = {
  instanceOf: () => undefined,
  removalOf: () => undefined,
  record: async () => undefined,
};

interface Joiner {
  readonly id: NodeId;
  readonly address: string;
  readonly status: NodeStatus;
  /** Empty if the request has none. */
  readonly instanceId: string;
  /** Instance id of the node's former directory, or empty if unknown. */
  readonly replaces: string;
  /** True if the former directory was lost, false if the joiner still has it but it is outdated. */
  readonly hasLostDirectory: boolean;
}

/**
 * Adds the joining node as a learner. Only the leader serves this call. The request is idempotent
 * for the same instance, id and address, so a joiner can retry after a lost response.
 */
export function joinCluster(
  node: LocalNode,
  records: InstanceRecords,
  ownAddress: OwnAddress,
  newestSnapshot: () => SnapshotLabel | undefined,
  secret?: PeerProof,
): ServeUnary {
  return async (bytes, { signal, timeoutMs, authority, headers }) => {
    const request = decodeRequest(cluster.JoinRequestSchema, bytes);
    const joiner = joinerOf(request);
    checkSecret(secret, headers, joiner);
    refuseUnlessLeader(node);
    refuseOwnId(node, joiner);
    const options = { signal, timeoutMs };
    // With authentication enabled, only the cluster secret proves that the caller is the member.
    const isTrusted = secret !== undefined || !node.auth.state.enabled;
    if (request.onlyAsks) {
      if (joiner.hasLostDirectory) checkReplacement(node, records, joiner, isTrusted);
      return { body: toBinary(cluster.JoinResponseSchema, welcome) };
    }
    const leave = joiner.hasLostDirectory ? removeLost : removeOutdated;
    const isReturn = isTrusted && (await leave(node, records, joiner, options));
    const joined = await admit(node, records, joiner, { ...options, isReturn });
    if (joiner.instanceId !== "") await recordJoiner(records, joiner);
    // Record the address now, since the joiner may be unable to reach this node to report it later.
    records.isAt?.(joiner.id, joiner.address);
    const status = node.status();
    const { clusterId, bootstrap } = node.identity;
    const response = create(cluster.JoinResponseSchema, {
      success: true,
      config: clusterMembership(status, ownAddress(authority)),
      configVersion: BigInt(status.configurationVersion),
      leaderId: status.nodeId,
      clusterId,
      bootstrap: bootstrapMembership(dialable(bootstrap.members, status, ownAddress(authority))),
      joinedAt: BigInt(joined.logId.index),
    });
    const snapshot = newestSnapshot();
    if (snapshot !== undefined) response.snapshotMetadata = snapshotMetadata(snapshot);
    return { body: toBinary(cluster.JoinResponseSchema, response) };
  };
}

/** Replaces the placeholder of a node that began without a port, since the joiner would dial it. */
function dialable(
  initial: readonly Member[],
  { configuration, nodeId: self }: LocalNodeStatus,
  ownAddress: string,
): readonly Member[] {
  return initial.map((member) => {
    if (!isPlaceholderAddress(member.address)) return member;
    const { address } = configuration.members.find(({ id }) => id === member.id) ?? member;
    const isUnrecorded = member.id === self && isPlaceholderAddress(address);
    return { ...member, address: isUnrecorded ? ownAddress : address };
  });
}

/** A new machine that was given no id asks for that of the first, which may have the only copy. */
function refuseOwnId(node: LocalNode, { id, replaces, hasLostDirectory }: Joiner): void {
  if (id !== node.identity.nodeId || replaces !== "") return;
  // An automatic replacement waits for its predecessor to stop.
  const code = hasLostDirectory ? "CLUSTER_UNAVAILABLE" : "INVALID_REQUEST";
  throw new EngineError(
    code,
    `node ${id} is the running leader: give the new node an unused node id`,
  );
}

/** If two nodes join concurrently with the same id, the first to be recorded wins. */
async function recordJoiner(records: InstanceRecords, { id, instanceId }: Joiner): Promise<void> {
  await records.record(id, instanceId);
  const recorded = records.instanceOf(id);
  if (recorded === undefined || recorded === instanceId) return;
  throw new EngineError(
    "CLUSTER_UNAVAILABLE",
    `another data directory has just joined as node ${id}`,
  );
}

/** Requires the cluster secret, because a joiner receives all data and may become a voter. */
function checkSecret(
  secret: PeerProof | undefined,
  headers: ReceivedHeaders,
  { id, instanceId }: Joiner,
): void {
  const reason = secret?.refuse(headers, { nodeId: id, instanceId });
  if (reason !== undefined) throw new EngineError("PERMISSION_DENIED", reason);
}

interface ChangeOptions {
  readonly signal: AbortSignal;
  readonly timeoutMs: number | undefined;
}

/** How long a member must be unresponsive before it is assumed to have stopped. */
const silentMs = 2_000;

/**
 * Removes the member whose outdated directory the joiner replaces, which voids that member's votes
 * and acknowledgments. Resolves to whether the joiner is returning in place of that member.
 *
 * @throws EngineError `CLUSTER_UNAVAILABLE` if the member is still responding
 */
async function removeOutdated(
  node: LocalNode,
  records: InstanceRecords,
  { id, replaces, instanceId }: Joiner,
  options: ChangeOptions,
): Promise<boolean> {
  if (replaces === "" || replaces === instanceId) return false;
  if (records.instanceOf(id) !== replaces) return records.removalOf(id, replaces) !== undefined;
  const peer = node.status().peers.find((each) => each.id === id);
  if (peer !== undefined && peer.silentMs < silentMs) {
    throw new EngineError(
      "CLUSTER_UNAVAILABLE",
      `two nodes claim to be node ${id}: one is running, and another has a copy of its data directory; stop one of them`,
    );
  }
  await node.membership.change({ kind: "removeNode", nodeId: id }, options);
  return true;
}

/**
 * Whether the member that lost its directory must be removed before the joiner can be added. This
 * is unnecessary if an operator has already re-added the id.
 *
 * @throws EngineError a retryable error if the joiner must wait, otherwise `INVALID_REQUEST`
 */
function checkReplacement(
  node: LocalNode,
  records: InstanceRecords,
  joiner: Joiner,
  isTrusted: boolean,
): boolean {
  const { id, replaces, instanceId } = joiner;
  const known = node.membership.configuration.members.find((member) => member.id === id);
  if (known === undefined) throw notAdded(id);
  const recorded = records.instanceOf(id);
  if (recorded === undefined || recorded === instanceId) {
    checkSameInstance(known, joiner, recorded);
    return false;
  }
  if (!isTrusted) {
    throw refused(
      `authentication is enabled but there is no cluster_secret, so node ${id} cannot prove ` +
        `its identity: run "d-engine member replace ${id}" as a user with the root role, then ` +
        "restart the node",
    );
  }
  if (replaces !== "" && recorded !== replaces) {
    const message = `another data directory has replaced node ${id} in the meantime`;
    throw new EngineError("CLUSTER_UNAVAILABLE", message);
  }
  const objection = records.objectionTo?.(id, node.status());
  if (objection !== undefined) throw objection;
  if (records.objectionTo === undefined)
    throw refused(`node ${id} cannot be replaced automatically`);
  return true;
}

/**
 * Removes the member whose lost directory the joiner replaces. Resolves to whether the joiner is
 * returning in place of that member. The joiner has passed a dry run, so if the member is already
 * gone, an earlier attempt removed it.
 */
async function removeLost(
  node: LocalNode,
  records: InstanceRecords,
  joiner: Joiner,
  options: ChangeOptions,
): Promise<boolean> {
  const { id, replaces } = joiner;
  const isMember = node.membership.configuration.members.some((member) => member.id === id);
  if (!isMember && replaces === "") return false;
  if (!isMember && records.removalOf(id, replaces) !== undefined) return true;
  if (!checkReplacement(node, records, joiner, true)) return false;
  await node.membership.change({ kind: "removeNode", nodeId: id }, options);
  return true;
}

function notAdded(id: NodeId): EngineError {
  return refused(
    `node ${id} was removed from the cluster and not added again: run "d-engine member ` +
      `replace ${id} HOST:PORT", then restart the node`,
  );
}

/** Resolves to a committed configuration that includes the joiner as a learner. */
async function admit(
  { membership, auth }: LocalNode,
  records: InstanceRecords,
  joiner: Joiner,
  { isReturn, ...options }: ChangeOptions & { readonly isReturn: boolean },
): Promise<MembershipConfiguration> {
  const { id, address, status } = joiner;
  const known = membership.configuration.members.find((member) => member.id === id);
  refuseRemoved(id, records.removalOf(id, joiner.instanceId));
  if (known === undefined) {
    if (auth.state.enabled && !isReturn) throw toBeAdded(joiner);
    return await membership.change({ kind: "addNode", nodeId: id, address, status }, options);
  }
  checkSameInstance(known, joiner, records.instanceOf(id));
  return membership.configuration;
}

/**
 * With authentication enabled, only root may add members, because a new member receives every key.
 */
function toBeAdded({ id, address, status }: Joiner): EngineError {
  const readOnly = status === "readOnly" ? " --read-only" : "";
  return refused(
    `authentication is enabled and node ${id} is not a member yet: first run "d-engine ` +
      `member add ${id} ${address}${readOnly}" as a user with the root role`,
  );
}

/** A removed node must rejoin with an empty directory, since its log ends at its removal. */
function refuseRemoved(id: NodeId, removedAt: LogIndex | undefined): void {
  if (removedAt === undefined) return;
  throw refused(
    `node ${id} with this data directory was removed from the cluster by log entry ${removedAt}; ` +
      "start the node again on an empty directory",
  );
}

/**
 * Rejects a joiner that conflicts with an existing member. A voter never needs to join, so the
 * joiner is either another node or has lost its data. A learner may rejoin, but only as the same
 * instance.
 */
function checkSameInstance(known: Member, joiner: Joiner, recorded: string | undefined): void {
  const { id } = known;
  const advice = `give a new node an unused node id; if node ${id} has lost its data, run "d-engine member replace ${id}", then start it again`;
  if (known.status === "active") {
    throw refused(`node ${id} is a voter already: ${advice}`);
  }
  // A returning member may have moved. Like any member, it reports its address once it is running.
  const isReturn = joiner.hasLostDirectory || joiner.replaces !== "";
  if (known.address !== joiner.address && !isReturn) {
    throw refused(
      `node ${id} is a member at ${known.address}, not at ${joiner.address}: join from there, or ` +
        advice,
    );
  }
  if (recorded !== undefined && recorded !== joiner.instanceId) {
    const shown = shortInstanceId(recorded);
    throw refused(
      `node ${id} is known as instance ${shown}, a different data directory: ${advice}`,
    );
  }
}

function refuseUnlessLeader(node: LocalNode): void {
  const { role, leaderReady, nodeId } = node.status();
  if (role !== "leader") {
    const message = `node ${nodeId} is not the leader; only the leader can admit nodes`;
    throw new EngineError("NOT_LEADER", message, { leader: node.leaderHint() });
  }
  if (leaderReady) return;
  throw new EngineError(
    "CLUSTER_UNAVAILABLE",
    `node ${nodeId} has just become the leader and is not ready yet`,
  );
}

function joinerOf(request: cluster.JoinRequest): Joiner {
  if (request.nodeId === 0) throw refused("invalid node id 0: ids start at 1");
  const id = nodeId(request.nodeId);
  const status = LEARNERS.get(request.status);
  if (status === undefined) {
    throw refused(
      `node ${id} cannot join with status ${request.status}: use promotable (1) to become a ` +
        "voter after catching up, or readOnly (2) to remain a learner",
    );
  }
  const { instanceId, replacesInstanceId: replaces, hasLostDirectory } = request;
  for (const text of [instanceId, replaces]) {
    if (text === "" || /^[0-9a-f]{32}$/.test(text)) continue;
    throw refused(`instance_id must be 32 hexadecimal digits, got ${JSON.stringify(text)}`);
  }
  const address = parseHostPort(request.address).text;
  return { id, address, instanceId, replaces, hasLostDirectory, status };
}

const welcome = create(cluster.JoinResponseSchema, { success: true });

const LEARNERS: ReadonlyMap<number, NodeStatus> = new Map([
  [common.NodeStatus.UNSPECIFIED, "promotable"],
  [common.NodeStatus.PROMOTABLE, "promotable"],
  [common.NodeStatus.READ_ONLY, "readOnly"],
]);

function refused(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}
