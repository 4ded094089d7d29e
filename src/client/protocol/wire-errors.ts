import type { EngineErrorCode, LeaderHint } from "../../base/errors.ts";
import { nodeId } from "../../base/ids.ts";
import { session, error as wire } from "../../wire/proto/index.ts";

/**
 * The wire form of each error code in the upstream d-engine API, shared by clients and servers.
 *
 * | Code | `ClientResponse.error` | gRPC status, if there is no `ClientResponse` |
 * |---|---|---|
 * | NOT_LEADER | 4001, `metadata.leader_*`, trailer `x-raft-leader` | FAILED_PRECONDITION, same trailer |
 * | LEADER_CHANGED | 1003 | ABORTED |
 * | CLUSTER_UNAVAILABLE | 4005 | UNAVAILABLE |
 * | RATE_LIMITED | 4004, `metadata.retry_after_ms` | RESOURCE_EXHAUSTED |
 * | INVALID_REQUEST | 4003 | INVALID_ARGUMENT |
 * | DISK_FULL | 3001 | RESOURCE_EXHAUSTED |
 * | DATA_CORRUPTION | 3002 | DATA_LOSS |
 * | STORAGE_IO_ERROR | 3003 | INTERNAL |
 * | STORAGE_PERMISSION_DENIED | 3004 | PERMISSION_DENIED |
 * | VERSION_MISMATCH | 2002 | FAILED_PRECONDITION |
 * | INVALID_RESPONSE | 2001 | INTERNAL |
 * | CONNECTION_TIMEOUT | 1001 | UNAVAILABLE |
 * | INVALID_ADDRESS | 1002 | INVALID_ARGUMENT |
 * | PROPOSE_FAILED | 4006 | ABORTED |
 * | CLOSED | 4005: to a client, the node is just unavailable | UNAVAILABLE |
 * | DATA_DIR_LOCKED | 8888; a startup error, never sent | FAILED_PRECONDITION |
 * | DATA_DIR_LOST | 4005, like CLOSED | UNAVAILABLE |
 * | OUTCOME_UNKNOWN | – | DEADLINE_EXCEEDED: the only status that implies an unknown outcome |
 * | UNIMPLEMENTED | – | UNIMPLEMENTED |
 * | CHANGE_IN_PROGRESS | – | ABORTED |
 * | VERSION_CONFLICT | – | ABORTED |
 * | LEARNER_NOT_READY | – | FAILED_PRECONDITION |
 * | QUORUM_AT_RISK | – | FAILED_PRECONDITION |
 * | NODE_REMOVED | – | FAILED_PRECONDITION |
 * | NODE_REPLACED | – | FAILED_PRECONDITION |
 * | COMPACTED | – | FAILED_PRECONDITION |
 * | KEY_NOT_FOUND | 3005 | FAILED_PRECONDITION |
 * | LEASE_NOT_FOUND | – | FAILED_PRECONDITION |
 * | LEASE_EXISTS | – | FAILED_PRECONDITION |
 * | SESSION_EXPIRED | – | FAILED_PRECONDITION |
 * | UNAUTHENTICATED | – | UNAUTHENTICATED |
 * | PERMISSION_DENIED | – | PERMISSION_DENIED |
 * | WATCH_BUFFER_OVERFLOW | 5001 | RESOURCE_EXHAUSTED |
 * | LOCK_LOST, WAIT_TIMEOUT | –; raised only in the client, never sent | FAILED_PRECONDITION |
 *
 * A code without a number is always sent as a gRPC status, with its `sessionNumberOf` number in the
 * `x-d-engine-code` trailer. (Our own numbers start at 10000 and never appear in messages of the
 * upstream API.) A write error with an unknown outcome is sent the same way if its number would
 * imply that the write had no effect.
 * @internal
 */
export const WIRE_ERRORS = {
  NOT_LEADER: { number: wire.ErrorCode.NOT_LEADER, status: "FAILED_PRECONDITION" },
  LEADER_CHANGED: { number: wire.ErrorCode.LEADER_CHANGED, status: "ABORTED" },
  CLUSTER_UNAVAILABLE: { number: wire.ErrorCode.CLUSTER_UNAVAILABLE, status: "UNAVAILABLE" },
  RATE_LIMITED: { number: wire.ErrorCode.RATE_LIMITED, status: "RESOURCE_EXHAUSTED" },
  INVALID_REQUEST: { number: wire.ErrorCode.INVALID_REQUEST, status: "INVALID_ARGUMENT" },
  DISK_FULL: { number: wire.ErrorCode.DISK_FULL, status: "RESOURCE_EXHAUSTED" },
  DATA_CORRUPTION: { number: wire.ErrorCode.DATA_CORRUPTION, status: "DATA_LOSS" },
  STORAGE_IO_ERROR: { number: wire.ErrorCode.STORAGE_IO_ERROR, status: "INTERNAL" },
  STORAGE_PERMISSION_DENIED: {
    number: wire.ErrorCode.STORAGE_PERMISSION_DENIED,
    status: "PERMISSION_DENIED",
  },
  VERSION_MISMATCH: { number: wire.ErrorCode.VERSION_MISMATCH, status: "FAILED_PRECONDITION" },
  INVALID_RESPONSE: { number: wire.ErrorCode.INVALID_RESPONSE, status: "INTERNAL" },
  CONNECTION_TIMEOUT: { number: wire.ErrorCode.CONNECTION_TIMEOUT, status: "UNAVAILABLE" },
  INVALID_ADDRESS: { number: wire.ErrorCode.INVALID_ADDRESS, status: "INVALID_ARGUMENT" },
  PROPOSE_FAILED: { number: wire.ErrorCode.PROPOSE_FAILED, status: "ABORTED" },
  CLOSED: { number: wire.ErrorCode.CLUSTER_UNAVAILABLE, status: "UNAVAILABLE" },
  DATA_DIR_LOCKED: { number: wire.ErrorCode.GENERAL, status: "FAILED_PRECONDITION" },
  DATA_DIR_LOST: { number: wire.ErrorCode.CLUSTER_UNAVAILABLE, status: "UNAVAILABLE" },
  OUTCOME_UNKNOWN: { number: undefined, status: "DEADLINE_EXCEEDED" },
  UNIMPLEMENTED: { number: undefined, status: "UNIMPLEMENTED" },
  CHANGE_IN_PROGRESS: { number: undefined, status: "ABORTED" },
  VERSION_CONFLICT: { number: undefined, status: "ABORTED" },
  LEARNER_NOT_READY: { number: undefined, status: "FAILED_PRECONDITION" },
  QUORUM_AT_RISK: { number: undefined, status: "FAILED_PRECONDITION" },
  NODE_REMOVED: { number: undefined, status: "FAILED_PRECONDITION" },
  NODE_REPLACED: { number: undefined, status: "FAILED_PRECONDITION" },
  COMPACTED: { number: undefined, status: "FAILED_PRECONDITION" },
  KEY_NOT_FOUND: { number: wire.ErrorCode.KEY_NOT_EXIST, status: "FAILED_PRECONDITION" },
  LEASE_NOT_FOUND: { number: undefined, status: "FAILED_PRECONDITION" },
  LEASE_EXISTS: { number: undefined, status: "FAILED_PRECONDITION" },
  SESSION_EXPIRED: { number: undefined, status: "FAILED_PRECONDITION" },
  UNAUTHENTICATED: { number: undefined, status: "UNAUTHENTICATED" },
  PERMISSION_DENIED: { number: undefined, status: "PERMISSION_DENIED" },
  WATCH_BUFFER_OVERFLOW: {
    number: wire.ErrorCode.WATCH_BUFFER_OVERFLOW,
    status: "RESOURCE_EXHAUSTED",
  },
  LOCK_LOST: { number: undefined, status: "FAILED_PRECONDITION" },
  WAIT_TIMEOUT: { number: undefined, status: "FAILED_PRECONDITION" },
} as const satisfies Record<EngineErrorCode, WireForm>;

interface WireForm {
  readonly number: wire.ErrorCode | undefined;
  readonly status: WireStatus;
}

/** Names of the gRPC statuses in use. @internal */
export type WireStatus =
  | "ABORTED"
  | "DATA_LOSS"
  | "DEADLINE_EXCEEDED"
  | "FAILED_PRECONDITION"
  | "INTERNAL"
  | "INVALID_ARGUMENT"
  | "PERMISSION_DENIED"
  | "RESOURCE_EXHAUSTED"
  | "UNAUTHENTICATED"
  | "UNAVAILABLE"
  | "UNIMPLEMENTED";

/** Trailer with the leader hint of a `NOT_LEADER` error. See `formatLeaderTrailer`. @internal */
export const LEADER_TRAILER = "x-raft-leader";
/** Trailer with the error's decimal number, as returned by `sessionNumberOf`. @internal */
export const CODE_TRAILER = "x-d-engine-code";
/** Trailer with the retry delay of a `RATE_LIMITED` error, in decimal milliseconds. @internal */
export const RETRY_AFTER_TRAILER = "x-d-engine-retry-after-ms";

const codeOfNumber: ReadonlyMap<number, EngineErrorCode> = new Map(
  Object.entries(WIRE_ERRORS)
    // These codes share their number with another code, or have no number of their own.
    .filter(([code]) => !["CLOSED", "DATA_DIR_LOCKED", "DATA_DIR_LOST"].includes(code))
    .flatMap(([code, form]) =>
      form.number === undefined ? [] : [[form.number, code as EngineErrorCode] as const],
    ),
);

/**
 * Maps an error number to its code. Returns `undefined` for numbers that this version does not
 * send.
 * @internal
 */
export function engineCodeOfNumber(number: number): EngineErrorCode | undefined {
  return codeOfNumber.get(number);
}

/** Our own numbers for the errors that the upstream d-engine API lacks (rule: error-codes). */
const SESSION_NUMBERS: ReadonlyMap<EngineErrorCode, number> = new Map([
  ["OUTCOME_UNKNOWN", session.SessionErrorCode.OUTCOME_UNKNOWN],
  ["UNIMPLEMENTED", session.SessionErrorCode.UNIMPLEMENTED],
  ["CHANGE_IN_PROGRESS", session.SessionErrorCode.CHANGE_IN_PROGRESS],
  ["VERSION_CONFLICT", session.SessionErrorCode.VERSION_CONFLICT],
  ["LEARNER_NOT_READY", session.SessionErrorCode.LEARNER_NOT_READY],
  ["QUORUM_AT_RISK", session.SessionErrorCode.QUORUM_AT_RISK],
  ["NODE_REMOVED", session.SessionErrorCode.NODE_REMOVED],
  ["NODE_REPLACED", session.SessionErrorCode.NODE_REPLACED],
  ["SESSION_EXPIRED", session.SessionErrorCode.SESSION_EXPIRED],
  ["LEASE_EXISTS", session.SessionErrorCode.LEASE_EXISTS],
  ["LEASE_NOT_FOUND", session.SessionErrorCode.LEASE_NOT_FOUND],
  ["UNAUTHENTICATED", session.SessionErrorCode.UNAUTHENTICATED],
  ["PERMISSION_DENIED", session.SessionErrorCode.PERMISSION_DENIED],
  ["COMPACTED", session.SessionErrorCode.COMPACTED],
]);

/**
 * Returns the error number for `code` on an operation stream. The outcome is implied by the code.
 * @internal
 */
export function sessionNumberOf(code: EngineErrorCode): number {
  return WIRE_ERRORS[code].number ?? SESSION_NUMBERS.get(code) ?? wire.ErrorCode.UNCATEGORIZED;
}

/**
 * Maps an operation stream's error number to its code, or `undefined` if it is unknown.
 * @internal
 */
export function engineCodeOfSessionNumber(number: number): EngineErrorCode | undefined {
  const known = codeOfNumber.get(number);
  if (known !== undefined) return known;
  for (const [code, own] of SESSION_NUMBERS) if (own === number) return code;
  return undefined;
}

/**
 * Formats a leader hint as existing clients expect: `{"leader_id":1,"address":"127.0.0.1:9081"}`.
 * @internal
 */
export function formatLeaderTrailer(leader: LeaderHint): string {
  return JSON.stringify({ leader_id: leader.leaderId, address: leader.address });
}

/**
 * Parses the output of `formatLeaderTrailer`. Returns `undefined` for an invalid hint.
 * @internal
 */
export function parseLeaderTrailer(text: string): LeaderHint | undefined {
  try {
    const { leader_id: id, address } = JSON.parse(text) as Record<string, unknown>;
    return typeof address === "string" ? leaderHintOf(id, address) : undefined;
  } catch {
    // The hint is optional: without it the client just tries another node.
    return undefined;
  }
}

/** Returns the leader hint in `ErrorMetadata`, if any. */
export function leaderOfMetadata(metadata: wire.ErrorMetadata | undefined): LeaderHint | undefined {
  return leaderHintOf(Number(metadata?.leaderId), metadata?.leaderAddress ?? "");
}

/** Builds a leader hint, or returns `undefined` if `id` is not a valid node id. */
export function leaderHintOf(id: unknown, address: string): LeaderHint | undefined {
  if (typeof id !== "number" || !Number.isInteger(id) || id < 1 || id > 0xffff_ffff) {
    return undefined;
  }
  return { leaderId: nodeId(id), address };
}
