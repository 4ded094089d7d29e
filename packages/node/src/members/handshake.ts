import {
  type DirectoryStart,
  type LogIndex,
  type NodeId,
  nodeId,
  withLineage,
} from "@d-engine/core";
import type { MemorySize } from "@d-engine/kv";
import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";
import type { Place } from "../driver/membership/system-command.js";
import { roomOf, textOfRoom } from "./announced-room.js";
import { shortInstanceId } from "./instance-mask.js";
import { placeHeaders, readPlace } from "./member-place.js";

/** Who a node says it is, on every connection between nodes (rule R13). */
export interface PeerIdentity extends Partial<Place> {
  /** 32 hexadecimal digits, the same for all members. */
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** 32 hexadecimal digits, random for each data directory ever made. */
  readonly instanceId: string;
  /** What this build understands; a kind of entry is proposed only when all know it (R14). */
  readonly featureLevel: number;
  /** Of its data directory; older versions count none. */
  readonly start?: DirectoryStart | undefined;
  /** What its store may take in memory; older versions do not say. */
  readonly room?: MemorySize | undefined;
  /** The entry that it has applied the log up to, when that records it as this very instance. */
  readonly recordedAt?: LogIndex;
}

/** As much of an identity as tells two nodes apart. */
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
const formerKey = "x-d-engine-former-directory";

/** The identity as headers; sent with every call, and back with every answer. */
export function identityHeaders(identity: PeerIdentity): CallHeaders {
  return {
    [keys.clusterId]: identity.clusterId,
    [keys.nodeId]: String(identity.nodeId),
    [keys.instanceId]: identity.instanceId,
    [keys.featureLevel]: String(identity.featureLevel),
    ...(identity.start === undefined ? {} : { [startKey]: textOfStart(identity.start) }),
    ...(identity.start?.lineage === undefined ? {} : { [lineageKey]: identity.start.lineage }),
    ...(identity.room === undefined ? {} : { [roomKey]: textOfRoom(identity.room) }),
    ...placeHeaders(identity),
  };
}

function textOfStart({ count, nonce }: DirectoryStart): string {
  return `${count}-${nonce}`;
}

/** `undefined` for what is none. */
function startOf(text: unknown): DirectoryStart | undefined {
  const match = /^(\d{1,15})-([0-9a-f]{16})$/.exec(String(text));
  return match === null ? undefined : { count: Number(match[1]), nonce: match[2]! };
}

export type ReadIdentity =
  | { readonly kind: "identity"; readonly identity: PeerIdentity }
  | { readonly kind: "malformed"; readonly reason: string };

/** Reads what the other side says it is. Anything missing or odd makes it a stranger. */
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
  const room = roomOf(headers.get(roomKey)[0]);
  const who = { clusterId, nodeId: nodeId(id), instanceId, featureLevel, start };
  const known = { ...who, ...readPlace(headers) };
  const identity = room === undefined ? known : { ...known, room };
  const recordedAt = readIndex(headers, recordedAtKey);
  return { kind: "identity", identity: recordedAt ? { ...identity, recordedAt } : identity };
}

/** What is known of instances: the replicated record of who each node id belongs to. */
export interface InstanceDirectory {
  /** The entry up to which the record is complete. */
  readonly lastApplied: LogIndex;
  /** The recorded instance of a node; `undefined` before its first contact with a leader. */
  instanceOf(id: NodeId): string | undefined;
  /** The entry that removed this directory from the cluster; `undefined` when none did. */
  removalOf?(id: NodeId, instanceId: string): LogIndex | undefined;
  /** Whether a member had this directory before it was removed and added anew. @defaultValue none had */
  isFormer?(id: NodeId, instanceId: string): boolean;
  /** The directory that a node had when it was removed last. @defaultValue none was */
  formerInstanceOf?(id: NodeId): string | undefined;
}

/**
 * Adds up to where this node has applied the log, once it has found itself recorded there. A data
 * directory that replaced another finds that other one, and can never say so.
 */
export function recordedHeaders(
  own: CallHeaders,
  { nodeId: id, instanceId }: PeerIdentity,
  directory: InstanceDirectory,
): CallHeaders {
  if (directory.instanceOf(id) !== instanceId) return own;
  return { ...own, [recordedAtKey]: String(directory.lastApplied) };
}

/**
 * Adds the directory that the called node had when it was removed last. That one may still run, and would take the
 * calls for a sign that it is a member: nobody else would tell it, as its answers are not read.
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

/** The entry that removed this very directory, as a member says that calls it. */
export function readOwnRemoval(
  headers: ReceivedHeaders,
  { instanceId }: Pick<PeerIdentity, "instanceId">,
): LogIndex | undefined {
  const [by, former] = String(headers.get(formerKey)[0] ?? "").split("-");
  const index = Number(by);
  return former === instanceId && Number.isSafeInteger(index) ? (index as LogIndex) : undefined;
}

/** What a node knows that has applied nothing. */
export const NO_INSTANCES: InstanceDirectory = {
  lastApplied: 0 as LogIndex,
  instanceOf: () => undefined,
};

/** The refusal sent to a removed data directory that still connects. */
export function removedReason({ nodeId: id }: Pick<PeerIdentity, "nodeId">, by: LogIndex): string {
  return (
    `node ${id} was removed from the cluster by log entry ${by}: stop it, and delete ` +
    'its data directory; to have it back start it anew after "d-engine member add"'
  );
}

/** Why nobody may answer in the place of the directory that counts now. */
export function formerReason({ nodeId: id }: Pick<PeerIdentity, "nodeId">): string {
  return (
    `node ${id} was removed from the cluster and added anew with another data directory, but its ` +
    "former one still runs: stop that"
  );
}

/** The answer to a removed directory: who says so, and which entry removed it. */
export function removalHeaders(own: CallHeaders, by: LogIndex): CallHeaders {
  return { ...own, [removedByKey]: String(by) };
}

/** The answer to a directory that was copied or set back: who says so, and of which start. */
export function outdatedHeaders(own: CallHeaders, start: DirectoryStart): CallHeaders {
  return { ...own, [outdatedKey]: textOfStart(start) };
}

/** Whether a refusal of `peer`, which is believed like a removal, calls this very start outdated. */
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
 * The entry by which `local` was removed, as a refusal of `peer` says; `undefined` when it does
 * not. Only the member itself is believed: one of the same cluster, under its recorded instance.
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
 * Why the other side is not the member it claims to be, in one line that names the way out;
 * `undefined` when nothing speaks against it (scenarios 35, 36).
 */
export function refusePeer(
  local: Named,
  peer: Named,
  directory: InstanceDirectory,
): string | undefined {
  if (peer.clusterId !== local.clusterId) {
    return (
      `node ${peer.nodeId} belongs to cluster ${peer.clusterId}, node ${local.nodeId} to ` +
      `${local.clusterId}; compare initial_cluster and cluster_token on both`
    );
  }
  if (peer.nodeId === local.nodeId) {
    return peer.instanceId === local.instanceId
      ? `node ${local.nodeId} reached itself; an address in the configuration is wrong`
      : `two nodes claim the id ${local.nodeId}; give one of them another`;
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
 * A node that is behind may know a member as it was before it was removed and added again. It is
 * the member, perhaps now the leader, that has applied more of the same log.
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
