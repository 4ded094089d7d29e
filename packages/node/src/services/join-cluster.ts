import {
  EngineError,
  type LogIndex,
  type Member,
  type MembershipConfiguration,
  type NodeId,
  type NodeStatus,
  nodeId,
  type SnapshotLabel,
} from "@d-engine/core";
import { cluster, common, create, toBinary } from "@d-engine/proto";
import { parseHostPort, type ReceivedHeaders } from "@d-engine/rpc";
import type { LocalNode, LocalNodeStatus } from "../kv-node/local-node.js";
import { shortInstanceId } from "../members/instance-mask.js";
import type { PeerProof } from "../members/peer-proof.js";
import { snapshotMetadata } from "../members/snapshot-metadata.js";
import { decodeRequest } from "../streams/decode-request.js";
import type { ServeUnary } from "../streams/served-call.js";
import { bootstrapMembership, clusterMembership, type OwnAddress } from "./cluster-view.js";

/** The replicated record of who each node id belongs to. */
export interface InstanceRecords {
  instanceOf(id: NodeId): string | undefined;
  /** The entry that removed this directory from the cluster; `undefined` when none did. */
  removalOf(id: NodeId, instanceId: string): LogIndex | undefined;
  /** Why nobody may take the place of this member's lost directory now. Without it nobody ever may. */
  objectionTo?(id: NodeId, status: LocalNodeStatus): EngineError | undefined;
  /** Resolves when it is recorded that this directory has the id. */
  record(id: NodeId, instanceId: string): Promise<void>;
  /** This member says where it is, which may be elsewhere than it was before. */
  isAt?(id: NodeId, address: string): void;
}

/** For a node that keeps none, as in tests of other things. */
export const NO_RECORDS: InstanceRecords = {
  instanceOf: () => undefined,
  removalOf: () => undefined,
  record: async () => undefined,
};

interface Joiner {
  readonly id: NodeId;
  readonly address: string;
  readonly status: NodeStatus;
  /** Empty when it did not say. */
  readonly instanceId: string;
  /** The former directory of the same node; empty for one that does not know of any. */
  readonly replaces: string;
  /** Whether that was lost; otherwise it is outdated, and the joiner has it. */
  readonly hasLostDirectory: boolean;
}

/**
 * Adds a learner. Only the leader does. To be repeated by the same directory, under the same id and
 * address, until an answer arrives: the answer to the first attempt may have been lost.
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
    refuseStranger(secret, headers, joiner);
    refuseUnlessLeader(node);
    const options = { signal, timeoutMs };
    // Where users are asked for, only the secret shows that it is the member, and not somebody who knows its id.
    const isTrusted = secret !== undefined || !node.auth.state.enabled;
    if (request.onlyAsks) {
      if (joiner.hasLostDirectory) checkPlace(node, records, joiner, isTrusted);
      return { body: toBinary(cluster.JoinResponseSchema, welcome) };
    }
    const leave = joiner.hasLostDirectory ? vacate : retire;
    const isReturn = isTrusted && (await leave(node, records, joiner, options));
    const joined = await admit(node, records, joiner, { ...options, isReturn });
    if (joiner.instanceId !== "") await recordJoiner(records, joiner);
    // It may know no address of this node by which to say so itself, once it runs.
    records.isAt?.(joiner.id, joiner.address);
    const status = node.status();
    const { clusterId, bootstrap } = node.identity;
    const response = create(cluster.JoinResponseSchema, {
      success: true,
      config: clusterMembership(status, ownAddress(authority)),
      configVersion: BigInt(status.configurationVersion),
      leaderId: status.nodeId,
      clusterId,
      bootstrap: bootstrapMembership(bootstrap.members),
      joinedAt: BigInt(joined.logId.index),
    });
    const snapshot = newestSnapshot();
    if (snapshot !== undefined) response.snapshotMetadata = snapshotMetadata(snapshot);
    return { body: toBinary(cluster.JoinResponseSchema, response) };
  };
}

/** Of two that join under one id at the same time, the one that is recorded first is the member. */
async function recordJoiner(records: InstanceRecords, { id, instanceId }: Joiner): Promise<void> {
  await records.record(id, instanceId);
  const recorded = records.instanceOf(id);
  if (recorded === undefined || recorded === instanceId) return;
  throw new EngineError(
    "CLUSTER_UNAVAILABLE",
    `another directory has joined as node ${id} just now`,
  );
}

/** Whoever joins is sent everything, and may vote later: it must know what members know. */
function refuseStranger(
  secret: PeerProof | undefined,
  headers: ReceivedHeaders,
  { id, instanceId }: Joiner,
): void {
  const reason = secret?.refuse(headers, { nodeId: id, instanceId });
  if (reason !== undefined) throw new EngineError("PERMISSION_DENIED", reason);
}

interface ChangeBounds {
  readonly signal: AbortSignal;
  readonly timeoutMs: number | undefined;
}

/** Silence of a member after which nobody else runs on its directory. */
const silentMs = 2_000;

/**
 * Removes the member whose outdated directory the joiner takes the place of: from then on that one has no say,
 * and what it may have promised is void. Resolves to whether the joiner is that member.
 *
 * @throws EngineError `CLUSTER_UNAVAILABLE` while a process answers as that member
 */
async function retire(
  node: LocalNode,
  records: InstanceRecords,
  { id, replaces, instanceId }: Joiner,
  options: ChangeBounds,
): Promise<boolean> {
  if (replaces === "" || replaces === instanceId) return false;
  if (records.instanceOf(id) !== replaces) return records.removalOf(id, replaces) !== undefined;
  const peer = node.status().peers.find((each) => each.id === id);
  if (peer !== undefined && peer.silentMs < silentMs) {
    throw new EngineError(
      "CLUSTER_UNAVAILABLE",
      `two nodes claim to be node ${id}: one runs, and another has a copy of its data directory; stop one of them`,
    );
  }
  await node.membership.change({ kind: "removeNode", nodeId: id }, options);
  return true;
}

/**
 * Whether the place of a member whose directory was lost has to be made free for the joiner; it is free when
 * an operator has added the id anew.
 *
 * @throws EngineError while the joiner must wait, and `INVALID_REQUEST` where waiting does not help
 */
function checkPlace(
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
    refuseOther(known, joiner, recorded);
    return false;
  }
  if (!isTrusted) {
    throw refused(
      `this cluster asks for users and has no cluster_secret, so node ${id} cannot prove who it is: somebody ` +
        `with the role root has to run "d-engine member replace ${id}"; then start it again`,
    );
  }
  if (replaces !== "" && recorded !== replaces) {
    const message = `another directory has taken the place of node ${id} meanwhile`;
    throw new EngineError("CLUSTER_UNAVAILABLE", message);
  }
  const objection = records.objectionTo?.(id, node.status());
  if (objection !== undefined) throw objection;
  if (records.objectionTo === undefined) throw refused(`the place of node ${id} is not given away`);
  return true;
}

/**
 * Removes the member whose lost directory the joiner takes the place of. Resolves to whether the joiner is
 * that member. The joiner has asked before, so one that is removed already was removed for it.
 */
async function vacate(
  node: LocalNode,
  records: InstanceRecords,
  joiner: Joiner,
  options: ChangeBounds,
): Promise<boolean> {
  const { id, replaces } = joiner;
  const isMember = node.membership.configuration.members.some((member) => member.id === id);
  if (!isMember && replaces === "") return false;
  if (!isMember && records.removalOf(id, replaces) !== undefined) return true;
  if (!checkPlace(node, records, joiner, true)) return false;
  await node.membership.change({ kind: "removeNode", nodeId: id }, options);
  return true;
}

function notAdded(id: NodeId): EngineError {
  return refused(
    `node ${id} was removed from the cluster and not added again: run ` +
      `"d-engine member replace ${id} HOST:PORT", then start it again`,
  );
}

/** Resolves to a committed configuration in which the joiner is a learner. */
async function admit(
  { membership, auth }: LocalNode,
  records: InstanceRecords,
  joiner: Joiner,
  { isReturn, ...options }: ChangeBounds & { readonly isReturn: boolean },
): Promise<MembershipConfiguration> {
  const { id, address, status } = joiner;
  const known = membership.configuration.members.find((member) => member.id === id);
  refuseRemoved(id, records.removalOf(id, joiner.instanceId));
  if (known === undefined) {
    if (auth.state.enabled && !isReturn) throw toBeAdded(joiner);
    return await membership.change({ kind: "addNode", nodeId: id, address, status }, options);
  }
  refuseOther(known, joiner, records.instanceOf(id));
  return membership.configuration;
}

/**
 * Where users are asked for, who changes the members needs the role root: a stranger that let itself
 * in would be sent every key.
 */
function toBeAdded({ id, address, status }: Joiner): EngineError {
  const readOnly = status === "readOnly" ? " --read-only" : "";
  return refused(
    `this cluster asks for users, and node ${id} is no member yet: somebody with the role root has ` +
      `to run "d-engine member add ${id} ${address}${readOnly}" first`,
  );
}

/** Its log ends where it was removed: to come back it must begin anew (rule R12). */
function refuseRemoved(id: NodeId, removedAt: LogIndex | undefined): void {
  if (removedAt === undefined) return;
  throw refused(
    `this directory of node ${id} was removed from the cluster by log entry ${removedAt}; ` +
      "start the node again on an empty directory",
  );
}

/**
 * A voter was up and running: a directory that has to join under its id is another one, or has lost
 * what it once promised (scenario 35). A learner may come again, but only the same one.
 */
function refuseOther(known: Member, joiner: Joiner, recorded: string | undefined): void {
  const { id } = known;
  const wayOut = `run "d-engine member replace ${id}", then start it again on an empty directory`;
  if (known.status === "active") {
    throw refused(
      `node ${id} is a voter; a directory that lost its data is another node: ${wayOut}`,
    );
  }
  // One that comes back empty says where it is once it runs, as every member does.
  const isReturn = joiner.hasLostDirectory || joiner.replaces !== "";
  if (known.address !== joiner.address && !isReturn) {
    throw refused(
      `node ${id} is a member at ${known.address}, not at ${joiner.address}: join from there, or ` +
        wayOut,
    );
  }
  if (recorded !== undefined && recorded !== joiner.instanceId) {
    const shown = shortInstanceId(recorded);
    throw refused(`node ${id} is known as instance ${shown}, another directory: ${wayOut}`);
  }
}

function refuseUnlessLeader(node: LocalNode): void {
  const { role, leaderReady, nodeId } = node.status();
  if (role !== "leader") {
    const message = `node ${nodeId} does not lead; only the leader lets nodes join`;
    throw new EngineError("NOT_LEADER", message, { leader: node.leaderHint() });
  }
  if (leaderReady) return;
  throw new EngineError("CLUSTER_UNAVAILABLE", `node ${nodeId} has just begun to lead`);
}

function joinerOf(request: cluster.JoinRequest): Joiner {
  if (request.nodeId === 0) throw refused("node id 0; ids begin at 1");
  const id = nodeId(request.nodeId);
  const status = LEARNERS.get(request.status);
  if (status === undefined) {
    throw refused(
      `node ${id} cannot join with status ${request.status}: promotable (1) becomes a voter when ` +
        "it has caught up, readOnly (2) never",
    );
  }
  const { instanceId, replacesInstanceId: replaces, hasLostDirectory } = request;
  for (const text of [instanceId, replaces]) {
    if (text === "" || /^[0-9a-f]{32}$/.test(text)) continue;
    throw refused(`instance_id has 32 hexadecimal digits, got ${JSON.stringify(text)}`);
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
