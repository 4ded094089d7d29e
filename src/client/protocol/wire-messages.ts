import { EngineError, type EngineErrorCode } from "../../base/errors.ts";
import { type NodeId, nodeId } from "../../base/ids.ts";
import { assertNever } from "../../base/invariant.ts";
import type { RoleKind } from "../../raft/effects.ts";
import type { NodeStatus } from "../../raft/entry.ts";
import type { KvQueryResult } from "../../wire/codec/kv-command.ts";
import { decodeKvQueryResult } from "../../wire/codec/kv-query-result-decoder.ts";
import { varintSize } from "../../wire/codec/wire-type.ts";
import { Writer } from "../../wire/codec/writer.ts";
import {
  client,
  cluster,
  common,
  create,
  type DescMessage,
  fromBinary,
  type MessageShape,
  toBinary,
} from "../../wire/proto/index.ts";
import type {
  ClusterView,
  Consistency,
  MemberInfo,
  MembershipSnapshot,
  ScanResult,
} from "../api/client-types.ts";
import type { OperationKind } from "../api/retry.ts";
import type { TransportRequest, TransportResults, WriteAnswer } from "./client-transport.ts";
import { engineCodeOfNumber, leaderOfMetadata } from "./wire-errors.ts";

/** Encodes `request` as a unary request message. */
export function encodeRequest(request: TransportRequest): Uint8Array {
  switch (request.kind) {
    case "write":
      return encodeWrite(request.command);
    case "read": {
      const level = presentPolicy(request.consistency);
      const message = create(client.ClientReadRequestSchema, { keys: [...request.keys], ...level });
      return toBinary(client.ClientReadRequestSchema, message);
    }
    case "scan": {
      const level = presentPolicy(request.consistency);
      const message = create(client.ScanRequestSchema, { prefix: request.prefix, ...level });
      return toBinary(client.ScanRequestSchema, message);
    }
    case "query":
      return encodeQuery(request.query, policyOf(request.consistency));
    case "metadata":
      return new Uint8Array(0); // MetadataRequest has no fields
    default:
      return assertNever(request);
  }
}

/** Decodes a unary response. Throws its error, or `INVALID_RESPONSE` if it is malformed. */
export function decodeAnswer(
  request: TransportRequest,
  body: Uint8Array,
): TransportResults[TransportRequest["kind"]] {
  switch (request.kind) {
    case "write":
      return decodeWrite(body);
    case "read":
      return decodeRead(body, request.keys);
    case "scan":
      return decodeScan(body);
    case "query":
      return decodeQuery(body);
    case "metadata":
      return decodeClusterView(body);
    default:
      return assertNever(request);
  }
}

/** Wraps an already encoded command in `ClientWriteRequest { command }`. */
function encodeWrite(command: Uint8Array): Uint8Array {
  const writer = new Writer(new Uint8Array(1 + varintSize(command.length) + command.length));
  writer.byte(0x12);
  writer.varint(command.length);
  writer.raw(command);
  return writer.finish();
}

/** Wraps an already encoded query in `QueryRequest { query, consistency_policy }`. */
function encodeQuery(query: Uint8Array, policy: number | undefined): Uint8Array {
  const head = 1 + varintSize(query.length) + query.length;
  const writer = new Writer(new Uint8Array(head + (policy === undefined ? 0 : 2)));
  writer.byte(0x0a);
  writer.varint(query.length);
  writer.raw(query);
  if (policy !== undefined) {
    writer.byte(0x10);
    writer.varint(policy);
  }
  return writer.finish();
}

/** Throws `INVALID_RESPONSE` if `body` is not a valid query result. */
export function decodeQuery(body: Uint8Array): KvQueryResult {
  try {
    return decodeKvQueryResult(body);
  } catch (cause) {
    throw new EngineError("INVALID_RESPONSE", "cannot decode the query response", { cause });
  }
}

function decodeWrite(body: Uint8Array): WriteAnswer {
  const response = decode(client.ClientResponseSchema, body);
  throwIfError(response, "write");
  const result = response.successResult;
  if (result.case !== "writeResult") throw invalid("write response has no write_result");
  return {
    succeeded: result.value.succeeded,
    revision: safeNumber(result.value.revision, "revision"),
    existed: result.value.existed,
    ...(result.value.detail.length === 0 ? {} : { detail: result.value.detail }),
  };
}

/** Returns the values in the order of `keys`. The response omits missing keys. */
function decodeRead(body: Uint8Array, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
  const response = decode(client.ClientResponseSchema, body);
  throwIfError(response, "read");
  const result = response.successResult;
  if (result.case !== "readData") throw invalid("read response has no read_data");
  const values = new Map<string, Uint8Array>();
  for (const entry of result.value.results) values.set(textOfBytes(entry.key), entry.value);
  return keys.map((key) => {
    const value = values.get(textOfBytes(key));
    return value === undefined ? undefined : new Uint8Array(value);
  });
}

function decodeScan(body: Uint8Array): ScanResult {
  const response = decode(client.ScanResponseSchema, body);
  // Version 0.3 of d-engine for Rust responds with a `ClientResponse`, which would read as no keys.
  const foreign = response.$unknown?.find(({ no }) => no < 100);
  if (foreign !== undefined) {
    const what = `the response to a scan has the unknown field ${foreign.no}`;
    throw invalid(`${what}; of d-engine for Rust, this client supports version 0.2`);
  }
  return {
    entries: response.entries.map(({ key, value }) => ({
      key: new Uint8Array(key),
      value: new Uint8Array(value),
    })),
    revision: safeNumber(response.revision, "revision"),
  };
}

function decodeClusterView(body: Uint8Array): ClusterView {
  const { version, nodes, currentLeaderId } = decode(cluster.ClusterMembershipSchema, body);
  const leaderId = currentLeaderId === undefined ? undefined : idOf(currentLeaderId);
  return {
    version: safeNumber(version, "version"),
    members: nodes.map((node) => memberOf(node, leaderId)),
    leaderId,
  };
}

/** Throws `INVALID_RESPONSE` for a malformed message. */
export function decodeMembershipSnapshot(body: Uint8Array): MembershipSnapshot {
  const snapshot = decode(client.MembershipSnapshotSchema, body);
  return {
    members: snapshot.members.map(idOf),
    learners: snapshot.learners.map(idOf),
    committedIndex: safeNumber(snapshot.committedIndex, "committed_index"),
  };
}

const POLICIES: Readonly<Record<Consistency, client.ReadConsistencyPolicy>> = {
  lease: client.ReadConsistencyPolicy.LEASE_READ,
  linearizable: client.ReadConsistencyPolicy.LINEARIZABLE_READ,
  eventual: client.ReadConsistencyPolicy.EVENTUAL_CONSISTENCY,
};

/** Maps a consistency level to its wire value. `undefined` selects the node's default. */
export function policyOf(
  consistency: Consistency | undefined,
): client.ReadConsistencyPolicy | undefined {
  return consistency === undefined ? undefined : POLICIES[consistency];
}

/** Throws `INVALID_REQUEST` for an unknown consistency level. */
export function checkConsistency(consistency: Consistency | undefined): Consistency | undefined {
  if (consistency === undefined || Object.hasOwn(POLICIES, consistency)) return consistency;
  const known = Object.keys(POLICIES).join(", ");
  throw new EngineError(
    "INVALID_REQUEST",
    `consistency must be one of ${known}, got "${consistency}"`,
  );
}

function presentPolicy(consistency: Consistency | undefined): {
  readonly consistencyPolicy?: client.ReadConsistencyPolicy;
} {
  const consistencyPolicy = policyOf(consistency);
  return consistencyPolicy === undefined ? {} : { consistencyPolicy };
}

function throwIfError(response: client.ClientResponse, operation: OperationKind): void {
  if (response.error === 0) return;
  const known: EngineErrorCode | undefined = engineCodeOfNumber(response.error);
  const said = response.metadata?.debugMessage ?? "request rejected without a reason";
  // An unknown error number leaves the outcome of a write unknown.
  const message = known === undefined ? `unknown error code ${response.error}: ${said}` : said;
  const retryAfterMs = response.metadata?.retryAfterMs;
  throw new EngineError(known ?? "OUTCOME_UNKNOWN", message, {
    leader: leaderOfMetadata(response.metadata),
    retryAfterMs: retryAfterMs === undefined ? undefined : safeNumber(retryAfterMs, "retry_after"),
    // A failed read never has an effect.
    ...(operation === "read" ? { outcome: "rejected" } : {}),
  });
}

function memberOf(node: cluster.NodeMeta, leaderId: NodeId | undefined): MemberInfo {
  return {
    id: idOf(node.id),
    address: node.address,
    status: STATUSES.get(node.status) ?? "promotable",
    // Rust servers list their leader as a follower.
    role: node.id === leaderId ? "leader" : roleOfWire(node.role),
    ...(node.zone === "" ? {} : { zone: node.zone }),
  };
}

const STATUSES: ReadonlyMap<number, NodeStatus> = new Map([
  [common.NodeStatus.PROMOTABLE, "promotable"],
  [common.NodeStatus.READ_ONLY, "readOnly"],
  [common.NodeStatus.ACTIVE, "active"],
]);

/** Returns `undefined` for an unknown role. */
export function roleOfWire(role: number): RoleKind | undefined {
  return ROLES.get(role);
}

const ROLES: ReadonlyMap<number, RoleKind> = new Map([
  [common.NodeRole.FOLLOWER, "follower"],
  [common.NodeRole.CANDIDATE, "candidate"],
  [common.NodeRole.LEADER, "leader"],
  [common.NodeRole.LEARNER, "learner"],
]);

function decode<Desc extends DescMessage>(schema: Desc, body: Uint8Array): MessageShape<Desc> {
  try {
    return fromBinary(schema, body);
  } catch (cause) {
    throw new EngineError(
      "INVALID_RESPONSE",
      `cannot decode a response of ${body.length} bytes as ${schema.typeName}`,
      { cause },
    );
  }
}

function idOf(value: number): NodeId {
  if (value === 0) throw invalid("response contains the invalid node id 0");
  return nodeId(value);
}

/** Converts to a number. Throws `INVALID_RESPONSE` if the value is not a safe integer. */
export function safeNumber(value: bigint, name: string): number {
  const number = Number(value);
  if (!Number.isSafeInteger(number)) throw invalid(`${name} ${value} exceeds 2^53 - 1`);
  return number;
}

function textOfBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

function invalid(message: string): EngineError {
  return new EngineError("INVALID_RESPONSE", message);
}
