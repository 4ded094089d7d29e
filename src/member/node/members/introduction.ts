import { type LogId, type LogIndex, type NodeId, nodeId, type Term } from "../../../base/ids.ts";
import type { DirectoryStart } from "../../../raft/ports/storage-engine.ts";
import { withLineage } from "../../../raft/start-lineage.ts";
import { create, fromBinary, peer, toBinary } from "../../../wire/proto/index.ts";
import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import { formatSummary, type LogSummary, parseSummary } from "./divergence/log-summary.ts";
import type { StateHash } from "./divergence/state-hasher.ts";
import { hostPortOf } from "./member-place.ts";

/** The identity that a node presents in the bootstrap handshake. */
export interface Introduction {
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** The ID of the node's data directory, as 32 hexadecimal digits. */
  readonly instanceId: string;
  /** Whether the node has joined a cluster or holds a client command, committed or not. */
  readonly hasData: boolean;
  /** The incarnation of the data directory, if the storage tracks incarnations. */
  readonly start?: DirectoryStart | undefined;
  /** The node's current term. */
  readonly term: Term;
  /** The node's advertised `host:port`, if it accepts connections. */
  readonly address?: string | undefined;
  /** Whether the node knows that its directory is a copy, and is recovering from that. */
  readonly isCopy?: boolean | undefined;
  /** Sent as the format of the state hash. A node that is about to join omits it. */
  readonly featureLevel?: number | undefined;
  readonly log?: LogSummary | undefined;
  /** The result of the node's latest state check. */
  readonly stateHash?: StateHash | undefined;
}

/** The voters of a configuration. */
export interface VoterList {
  /** The index of the entry that created the configuration. */
  readonly index: LogIndex;
  /** The `host:port` of each voter. */
  readonly voters: ReadonlyMap<NodeId, string>;
}

/**
 * What a node knows about the caller of a handshake.
 * - `unknown`: no directory is recorded for the node ID.
 * - `known`: the ID belongs to the caller's directory.
 * - `replaced`: the ID belongs to another directory.
 * - `removed`: the caller's directory was removed from the cluster.
 * - `foreign`: the two nodes are in different clusters, or have the same ID.
 * - `outdated`: the directory was copied or restored to an earlier state.
 */
export type Standing = "unknown" | "known" | "replaced" | "foreign" | "outdated" | "removed";

/** The response to a bootstrap handshake. */
export interface Greeting {
  readonly from: Introduction;
  readonly standing: Standing;
  /** A human-readable objection to the caller, or empty if there is none. */
  readonly reason: string;
  /** The instance that owns the caller's node ID, or that owned it when the node was removed. */
  readonly knownAs: string | undefined;
  /** Whether the caller's node ID was added after bootstrap, in which case the caller must join. */
  readonly mustJoin: boolean;
  /** The responder's applied index. The response with the highest index is the most reliable. */
  readonly lastApplied: LogIndex;
  /** Whether the responder's log has any entry. */
  readonly hasEntries?: boolean;
  /** The `host:port` of the responder's leader, if any. */
  readonly leaderAddress?: string | undefined;
  /** The responder's last entry. */
  readonly lastLog?: LogId | undefined;
  /** The responder's latest configuration, committed or not. */
  readonly voterList?: VoterList | undefined;
}

/** A raw handshake response, with the headers that authenticate its sender. */
export interface Heard {
  readonly body: Uint8Array;
  readonly headers: ReceivedHeaders;
}

/** Sends a handshake and resolves to the response or a failure reason. Never rejects. */
export type Greet = (
  address: string,
  request: Uint8Array,
  headers: CallHeaders,
) => Promise<Heard | string>;

export function encodeGreetRequest(from: Introduction): Uint8Array {
  const schema = peer.GreetRequestSchema;
  return toBinary(schema, create(schema, { from: messageOf(from) }));
}

export function encodeGreeting(greeting: Greeting): Uint8Array {
  const {
    from,
    standing,
    knownAs = "",
    leaderAddress = "",
    lastApplied,
    lastLog,
    voterList,
    ...rest
  } = greeting;
  const message = create(peer.GreetResponseSchema, {
    ...rest,
    lastLogTerm: BigInt(lastLog?.term ?? 0),
    lastLogIndex: BigInt(lastLog?.index ?? 0),
    configurationIndex: BigInt(voterList?.index ?? 0),
    voters: Object.fromEntries(voterList?.voters ?? []),
    from: messageOf(from),
    standing: peer.Standing[numbers[standing]],
    knownAs,
    leaderAddress,
    lastApplied: BigInt(lastApplied),
  });
  return toBinary(peer.GreetResponseSchema, message);
}

/** Returns `undefined` if the bytes are not a valid handshake response. */
export function decodeGreeting(bytes: Uint8Array): Greeting | undefined {
  try {
    const message = fromBinary(peer.GreetResponseSchema, bytes);
    const { from, standing, reason, knownAs, mustJoin } = message;
    const introduction = introductionOf(from);
    const known = names.get(standing);
    if (introduction === undefined || known === undefined) return undefined;
    return {
      from: introduction,
      standing: known,
      reason,
      knownAs: isHex128(knownAs) ? knownAs : undefined,
      mustJoin,
      leaderAddress: hostPortOf(message.leaderAddress),
      lastApplied: Number(message.lastApplied) as LogIndex,
      ...(message.hasEntries && { hasEntries: true }),
      ...positionOf(message),
    };
  } catch {
    return undefined;
  }
}

function positionOf(message: peer.GreetResponse): Pick<Greeting, "lastLog" | "voterList"> {
  const voters = new Map<NodeId, string>();
  for (const [id, text] of Object.entries(message.voters)) {
    const address = hostPortOf(text);
    if (address !== undefined) voters.set(nodeId(Number(id)), address);
  }
  const term = Number(message.lastLogTerm) as Term;
  const lastLog = { term, index: Number(message.lastLogIndex) as LogIndex };
  const voterList = { index: Number(message.configurationIndex) as LogIndex, voters };
  return { ...(term > 0 && { lastLog }), ...(voters.size > 0 && { voterList }) };
}

/** Returns `undefined` if the message lacks a valid identity. */
export function introductionOf(from: peer.Introduction | undefined): Introduction | undefined {
  if (from === undefined || from.nodeId === 0) return undefined;
  const { clusterId, instanceId, hasData, startNonce: nonce } = from;
  if (!isHex128(clusterId) || !isHex128(instanceId)) return undefined;
  const start =
    nonce === ""
      ? undefined
      : withLineage({ count: Number(from.startCount), nonce }, from.startLineage);
  return {
    clusterId,
    nodeId: nodeId(from.nodeId),
    instanceId,
    hasData,
    start,
    term: Number(from.term) as Term,
    address: hostPortOf(from.address),
    ...(from.isCopy && { isCopy: true }),
    ...(from.stateHash && { featureLevel: from.stateHash.format }),
    log: parseSummary(from.logSummary),
    stateHash: stateHashOf(from.stateHash),
  };
}

function stateHashOf(message: peer.StateHash | undefined): StateHash | undefined {
  if (message === undefined || !/^[0-9a-f]{16}$/.test(message.hash)) return undefined;
  return { index: Number(message.index) as LogIndex, format: message.format, hash: message.hash };
}

function messageOf({
  start,
  term,
  address = "",
  isCopy = false,
  featureLevel,
  log,
  stateHash,
  ...who
}: Introduction) {
  const counted = {
    startCount: BigInt(start?.count ?? 0),
    startNonce: start?.nonce ?? "",
    startLineage: start?.lineage ?? "",
  };
  const { index = 0, format = featureLevel, hash = "" } = stateHash ?? {};
  const data = {
    isCopy,
    logSummary: log === undefined ? "" : formatSummary(log),
    ...(format !== undefined && { stateHash: { index: BigInt(index), format, hash } }),
  };
  return create(peer.IntroductionSchema, {
    ...who,
    ...counted,
    ...data,
    term: BigInt(term),
    address,
  });
}

const numbers = {
  unknown: "UNKNOWN",
  known: "KNOWN",
  replaced: "REPLACED",
  foreign: "FOREIGN",
  outdated: "OUTDATED",
  removed: "REMOVED",
} as const satisfies Record<Standing, keyof typeof peer.Standing>;

const names: ReadonlyMap<number, Standing> = new Map(
  Object.entries(numbers).map(([name, key]) => [peer.Standing[key], name as Standing]),
);

function isHex128(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}
