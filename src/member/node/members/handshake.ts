import { type LogIndex, type NodeId, nodeId } from "../../../base/ids.ts";
import type { DirectoryStart } from "../../../raft/ports/storage-engine.ts";
import { withLineage } from "../../../raft/start-lineage.ts";
import type { MemorySize } from "../../../store/kv/room/store-memory.ts";
import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { Place } from "../driver/membership/system-command.ts";
import { type AnnouncedLimits, limitHeaders, readLimits } from "./announced-limits.ts";
import { formatSummary, type LogSummary, parseSummary } from "./divergence/log-summary.ts";
import { shortInstanceId } from "./instance-mask.ts";
import { placeHeaders, readPlace } from "./member-place.ts";

/** The identity that a node presents on every peer connection (rule: node-identity). */
export interface PeerIdentity extends Partial<Place> {
  /** 32 hexadecimal digits, the same for all members. */
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** 32 hexadecimal digits, generated randomly for each new data directory. */
  readonly instanceId: string;
  /** This build's feature level. An entry type is used only once all members support it. */
  readonly featureLevel: number;
  /** The data directory's incarnation, which changes on each startup. */
  readonly start?: DirectoryStart | undefined;
  /** The quota of the node's store. */
  readonly room?: MemorySize | undefined;
  /** The settings that limit writes on the node. */
  readonly limits?: AnnouncedLimits | undefined;
  /**
   * The node's applied index. Sent only if its applied state records this instance ID for the node.
   */
  readonly recordedAt?: LogIndex;
  /** A summary of the node's log at the time of the handshake. */
  readonly log?: LogSummary;
}

/** The identity fields needed to distinguish two nodes. */
export type Named = Pick<PeerIdentity, "clusterId" | "nodeId" | "instanceId" | "recordedAt">;

const keys = {
  clusterId: "x-d-engine-cluster-id",
  nodeId: "x-d-engine-node-id",
  instanceId: "x-d-engine-instance-id",
  featureLevel: "x-d-engine-feature-level",
} as const;

const startKey = "x-d-engine-start";
const lineageKey = "x-d-engine-lineage";
const roomKey = "x-d-engine-store-room";
const outdatedKey = "x-d-engine-outdated";
const removedByKey = "x-d-engine-removed-by";
const recordedAtKey = "x-d-engine-recorded-at";
const logKey = "x-d-engine-log";
const formerKey = "x-d-engine-former-directory";

/** Encodes an identity as headers, which are sent with every request and response. */
export function identityHeaders(identity: PeerIdentity): CallHeaders {
  return {
    [keys.clusterId]: identity.clusterId,
    [keys.nodeId]: String(identity.nodeId),
    [keys.instanceId]: identity.instanceId,
    [keys.featureLevel]: String(identity.featureLevel),
    ...(identity.start === undefined ? {} : { [startKey]: textOfStart(identity.start) }),
    ...(identity.start?.lineage === undefined ? {} : { [lineageKey]: identity.start.lineage }),
    ...(identity.room === undefined ? {} : { [roomKey]: formatCapacity(identity.room) }),
    ...placeHeaders(identity),
    ...limitHeaders(identity.limits),
  };
}

function textOfStart({ count, nonce }: DirectoryStart): string {
  return `${count}-${nonce}`;
}

/** Parses an incarnation. Returns `undefined` if it is absent or invalid. */
function startOf(text: unknown): DirectoryStart | undefined {
  const match = /^(\d{1,15})-([0-9a-f]{16})$/.exec(String(text));
  return match === null ? undefined : { count: Number(match[1]), nonce: match[2]! };
}

export type ReadIdentity =
  | { readonly kind: "identity"; readonly identity: PeerIdentity }
  | { readonly kind: "malformed"; readonly reason: string };

/** Parses a peer's identity. A missing or invalid required header makes it `malformed`. */
export function readIdentity(headers: ReceivedHeaders): ReadIdentity {
  const text = (key: string): string => String(headers.get(key)[0] ?? "");
  const clusterId = text(keys.clusterId);
  const instanceId = text(keys.instanceId);
  const id = Number(text(keys.nodeId));
  const featureLevel = Number(text(keys.featureLevel));
  if (!isHex128(clusterId)) return malformed(keys.clusterId, clusterId);
  if (!isHex128(instanceId)) return malformed(keys.instanceId, instanceId);
  if (!isNodeId(id)) return malformed(keys.nodeId, text(keys.nodeId));
  if (!Number.isInteger(featureLevel) || featureLevel < 1) {
    return malformed(keys.featureLevel, text(keys.featureLevel));
  }
  const counted = startOf(headers.get(startKey)[0]);
  const start = counted && withLineage(counted, headers.get(lineageKey)[0]);
  const room = parseCapacity(headers.get(roomKey)[0]);
  const who = { clusterId, nodeId: nodeId(id), instanceId, featureLevel, start };
  const log = parseSummary(headers.get(logKey)[0]);
  const known = { ...who, ...readPlace(headers), ...readLimits(headers), ...(log && { log }) };
  const identity = { ...known, ...(room && { room }) };
  const recordedAt = readIndex(headers, recordedAtKey);
  return { kind: "identity", identity: recordedAt ? { ...identity, recordedAt } : identity };
}

/** The replicated record of which instance owns each node ID. */
export interface InstanceDirectory {
  /** The index up to which the record is complete. */
  readonly lastApplied: LogIndex;
  /** Returns a node's recorded instance, or `undefined` before its first contact with a leader. */
  instanceOf(id: NodeId): string | undefined;
  /** Returns the index of the entry that removed this directory, if any. */
  removalOf?(id: NodeId, instanceId: string): LogIndex | undefined;
  /** Whether a member used this directory before it was re-added. @defaultValue false */
  isFormer?(id: NodeId, instanceId: string): boolean;
  /** Returns the instance ID that a node had when it was last removed. @defaultValue none */
  formerInstanceOf?(id: NodeId): string | undefined;
}

/**
 * Adds this node's applied index to the headers if its applied state records this instance. A
 * replacement data directory finds its predecessor's instance recorded instead, so it never sends
 * this header.
 */
export function recordedHeaders(
  own: CallHeaders,
  { nodeId: id, instanceId }: PeerIdentity,
  directory: InstanceDirectory,
): CallHeaders {
  if (directory.instanceOf(id) !== instanceId) return own;
  return { ...own, [recordedAtKey]: String(directory.lastApplied) };
}

/** Adds a summary of this node's log, if there is one. */
export function logHeaders(own: CallHeaders, log: LogSummary | undefined): CallHeaders {
  return log === undefined ? own : { ...own, [logKey]: formatSummary(log) };
}

/**
 * Adds the instance ID that the callee had when it was last removed. If that instance is still
 * running, it would otherwise take our calls as proof of membership. Nothing else would notify it
 * of its removal, because its responses are ignored.
 */
export function formerHeaders(
  own: CallHeaders,
  called: NodeId,
  directory: InstanceDirectory,
): CallHeaders {
  const former = directory.formerInstanceOf?.(called);
  const by = former === undefined ? undefined : directory.removalOf?.(called, former);
  return by === undefined ? own : { ...own, [formerKey]: `${by}-${former}` };
}

/** Returns the index of the entry that removed this directory, if the headers report one. */
export function readOwnRemoval(
  headers: ReceivedHeaders,
  { instanceId }: Pick<PeerIdentity, "instanceId">,
): LogIndex | undefined {
  const [by, former] = String(headers.get(formerKey)[0] ?? "").split("-");
  const index = Number(by);
  return former === instanceId && Number.isSafeInteger(index) ? (index as LogIndex) : undefined;
}

/** The `InstanceDirectory` of a node that has applied nothing. */
export const NO_INSTANCES: InstanceDirectory = {
  lastApplied: 0 as LogIndex,
  instanceOf: () => undefined,
};

/** The refusal message for a removed node that still connects with its old data directory. */
export function removedReason({ nodeId: id }: Pick<PeerIdentity, "nodeId">, by: LogIndex): string {
  return (
    `node ${id} was removed from the cluster by log entry ${by}: stop it and delete its ` +
    'data directory; to bring it back, run "d-engine member add" and start it again'
  );
}

/** The error for a process still running on its old directory after its node was re-added. */
export function formerReason({ nodeId: id }: Pick<PeerIdentity, "nodeId">): string {
  return (
    `node ${id} was removed from the cluster and re-added with a new data directory, but ` +
    "the old instance is still running; stop it"
  );
}

/**
 * Response headers for a removed node: the sender's identity and the index of the removal entry.
 */
export function removalHeaders(own: CallHeaders, by: LogIndex): CallHeaders {
  return { ...own, [removedByKey]: String(by) };
}

/** Response headers that tell a copied or restored node which incarnation is outdated. */
export function outdatedHeaders(own: CallHeaders, start: DirectoryStart): CallHeaders {
  return { ...own, [outdatedKey]: textOfStart(start) };
}

/** Whether `peer` reports this node's incarnation as outdated. Verified as in `readRemoval`. */
export function readOutdated(
  headers: ReceivedHeaders,
  local: PeerIdentity,
  peer: NodeId,
  directory: InstanceDirectory,
): boolean {
  const start = startOf(headers.get(outdatedKey)[0]);
  const read = readIdentity(headers);
  if (start === undefined || start.nonce !== local.start?.nonce) return false;
  if (read.kind === "malformed" || read.identity.nodeId !== peer) return false;
  return refusePeer(local, read.identity, directory) === undefined;
}

/**
 * Returns the index of the entry that removed `local`, if a refusal from `peer` reports one. The
 * report is trusted only if it really comes from that member: same cluster, and the recorded
 * instance ID.
 */
export function readRemoval(
  headers: ReceivedHeaders,
  local: PeerIdentity,
  peer: NodeId,
  directory: InstanceDirectory,
): LogIndex | undefined {
  const by = readIndex(headers, removedByKey);
  if (by === undefined) return undefined;
  const read = readIdentity(headers);
  if (read.kind === "malformed" || read.identity.nodeId !== peer) return undefined;
  return refusePeer(local, read.identity, directory) === undefined ? by : undefined;
}

/**
 * Checks that a peer is the member it claims to be. Returns a one-line reason with a suggested fix,
 * or `undefined` if the peer is acceptable.
 */
export function refusePeer(
  local: Named,
  peer: Named,
  directory: InstanceDirectory,
): string | undefined {
  if (peer.clusterId !== local.clusterId) {
    return (
      `node ${peer.nodeId} belongs to cluster ${peer.clusterId}, but node ${local.nodeId} ` +
      `belongs to ${local.clusterId}; compare initial_cluster and cluster_token on both`
    );
  }
  if (peer.nodeId === local.nodeId) {
    return peer.instanceId === local.instanceId
      ? `node ${local.nodeId} reached itself; an address in the configuration is wrong`
      : `two nodes claim the id ${local.nodeId}; give one of them a different id`;
  }
  const known = directory.instanceOf(peer.nodeId);
  if (known !== undefined && known !== peer.instanceId && !knowsBetter(peer, directory)) {
    return (
      `node ${peer.nodeId} is known as instance ${shortInstanceId(known)}, not ${peer.instanceId}: its data ` +
      `directory was replaced; run "d-engine member remove ${peer.nodeId}", then add it again`
    );
  }
  return undefined;
}

/**
 * A lagging node may still know a re-added member by its old instance ID. Trust the member, which
 * may now be the leader, if it has applied more of the same log than this node has.
 */
function knowsBetter({ recordedAt }: Named, { lastApplied }: InstanceDirectory): boolean {
  return recordedAt !== undefined && recordedAt > lastApplied;
}

function readIndex(headers: ReceivedHeaders, key: string): LogIndex | undefined {
  const index = Number(headers.get(key)[0]);
  return Number.isSafeInteger(index) && index >= 1 ? (index as LogIndex) : undefined;
}

function isHex128(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}

function isNodeId(value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= 0xffff_ffff;
}

function malformed(key: string, value: string): ReadIdentity {
  const shown = value === "" ? "nothing" : JSON.stringify(value.slice(0, 64));
  return { kind: "malformed", reason: `not a member of this cluster: ${key} is ${shown}` };
}

/** Formats a node's memory capacity as `heap-total`, in bytes, for the handshake. */
function formatCapacity({ heapBytes, totalBytes }: MemorySize): string {
  return `${heapBytes}-${totalBytes}`;
}

/** Parses a memory capacity. Returns `undefined` if invalid or absent. */
function parseCapacity(text: unknown): MemorySize | undefined {
  const match = /^([1-9]\d{0,15})-([1-9]\d{0,15})$/.exec(String(text));
  const [heapBytes, totalBytes] = [Number(match?.[1]), Number(match?.[2])];
  return match === null ? undefined : { heapBytes, totalBytes };
}
