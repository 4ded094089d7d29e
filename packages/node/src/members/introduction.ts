import {
  type DirectoryStart,
  type LogIndex,
  type NodeId,
  nodeId,
  type Term,
  withLineage,
} from "@d-engine/core";
import { create, fromBinary, peer, toBinary } from "@d-engine/proto";
import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";
import { hostPortOf } from "./member-place.js";

/** Who a node is, before it takes part in a cluster. */
export interface Introduction {
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** 32 hexadecimal digits, of its data directory. */
  readonly instanceId: string;
  /** Whether its state or its log has a command of a client, committed or not, or it has joined a cluster. */
  readonly hasData: boolean;
  /** Of the data directory, where starts are counted. */
  readonly start?: DirectoryStart | undefined;
  /** The newest that it knows. */
  readonly term: Term;
  /** `host:port` at which it is reached from now on, if it can be called. */
  readonly address?: string | undefined;
}

/**
 * What a node knows of one that greets it.
 * - `unknown`: it never met that node id.
 * - `known`: the id belongs to this very directory.
 * - `replaced`: the id belongs to another directory.
 * - `removed`: this directory was removed from the cluster.
 * - `foreign`: the two are not of one cluster, or claim one id.
 * - `outdated`: the directory was copied, or set back to an earlier state.
 */
export type Standing = "unknown" | "known" | "replaced" | "foreign" | "outdated" | "removed";

/** The answer to an introduction. */
export interface Greeting {
  readonly from: Introduction;
  readonly standing: Standing;
  /** For people; empty where nothing speaks against the asker. */
  readonly reason: string;
  /** The directory that the asker's node id belongs to, or did when it was removed. */
  readonly knownAs: string | undefined;
  /** The node id was added after the cluster was founded: whoever has it must join. */
  readonly mustJoin: boolean;
  /** Up to where the answerer has applied the log: who has applied most knows best. */
  readonly lastApplied: LogIndex;
  /** `host:port` of the leader that the answerer follows, if any. */
  readonly leaderAddress?: string | undefined;
}

/** An answer as it came: what it says, and what proves who says so. */
export interface Heard {
  readonly body: Uint8Array;
  readonly headers: ReceivedHeaders;
}

/** Greets the node at `host:port`. Resolves to its answer, or to why there is none; never rejects. */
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
  const { from, standing, knownAs = "", leaderAddress = "", lastApplied, ...rest } = greeting;
  const message = create(peer.GreetResponseSchema, {
    ...rest,
    from: messageOf(from),
    standing: peer.Standing[numbers[standing]],
    knownAs,
    leaderAddress,
    lastApplied: BigInt(lastApplied),
  });
  return toBinary(peer.GreetResponseSchema, message);
}

/** `undefined` for bytes that are no greeting of this kind. */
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
    };
  } catch {
    return undefined;
  }
}

/** `undefined` for what does not say who it is. */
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
  };
}

function messageOf({ start, term, address = "", ...who }: Introduction) {
  const counted = {
    startCount: BigInt(start?.count ?? 0),
    startNonce: start?.nonce ?? "",
    startLineage: start?.lineage ?? "",
  };
  return create(peer.IntroductionSchema, { ...who, ...counted, term: BigInt(term), address });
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
