import { type EngineErrorCode, isEngineError } from "../base/errors.ts";
import { StatusError } from "../member/node/streams/served-call.ts";
import { NOBODY } from "../store/kv/auth/auth-state.ts";

type Status = ConstructorParameters<typeof StatusError>[0];
type Refusal = readonly [status: Status, text: string];

/** etcd's errors, verbatim: its clients compare both the code and the text. */
const refusals = {
  emptyKey: ["INVALID_ARGUMENT", "key is not provided"],
  keyNotFound: ["INVALID_ARGUMENT", "key not found"],
  valueProvided: ["INVALID_ARGUMENT", "value is provided"],
  leaseProvided: ["INVALID_ARGUMENT", "lease is provided"],
  tooManyOperations: ["INVALID_ARGUMENT", "too many operations in txn request"],
  duplicateKey: ["INVALID_ARGUMENT", "duplicate key given in txn request"],
  badSort: ["INVALID_ARGUMENT", "invalid sort option"],
  requestTooLarge: ["INVALID_ARGUMENT", "request is too large"],
  compacted: ["OUT_OF_RANGE", "mvcc: required revision has been compacted"],
  futureRevision: ["OUT_OF_RANGE", "mvcc: required revision is a future revision"],
  noSpace: ["RESOURCE_EXHAUSTED", "mvcc: database space exceeded"],
  tooManyRequests: ["RESOURCE_EXHAUSTED", "too many requests"],
  leaseNotFound: ["NOT_FOUND", "requested lease not found"],
  leaseExists: ["FAILED_PRECONDITION", "lease already exists"],
  leaseTooLong: ["OUT_OF_RANGE", "too large lease TTL"],
  memberNotFound: ["NOT_FOUND", "member not found"],
  memberExists: ["FAILED_PRECONDITION", "Peer URLs already exists"],
  badUrls: ["INVALID_ARGUMENT", "given member URLs are invalid"],
  notLearner: ["FAILED_PRECONDITION", "can only promote a learner member"],
  learnerNotReady: [
    "FAILED_PRECONDITION",
    "can only promote a learner member which is in sync with leader",
  ],
  notForLearner: ["FAILED_PRECONDITION", "rpc not supported for learner"],
  quorumAtRisk: [
    "FAILED_PRECONDITION",
    "re-configuration failed due to not enough started members",
  ],
  unhealthy: ["UNAVAILABLE", "unhealthy cluster"],
  badTransferee: ["FAILED_PRECONDITION", "bad leader transferee"],
  notLeader: ["FAILED_PRECONDITION", "not leader"],
  noLeader: ["UNAVAILABLE", "no leader"],
  leaderChanged: ["UNAVAILABLE", "leader changed"],
  timedOut: ["UNAVAILABLE", "request timed out"],
  stopped: ["UNAVAILABLE", "server stopped"],
  notCapable: ["FAILED_PRECONDITION", "not capable"],
  corrupt: ["DATA_LOSS", "corrupt cluster"],
  noUser: ["INVALID_ARGUMENT", "user name is empty"],
  noRole: ["INVALID_ARGUMENT", "role name is empty"],
  userExists: ["FAILED_PRECONDITION", "user name already exists"],
  userNotFound: ["FAILED_PRECONDITION", "user name not found"],
  roleExists: ["FAILED_PRECONDITION", "role name already exists"],
  roleNotFound: ["FAILED_PRECONDITION", "role name not found"],
  roleNotGranted: ["FAILED_PRECONDITION", "role is not granted to the user"],
  permissionNotGranted: ["FAILED_PRECONDITION", "permission is not granted to the role"],
  permissionNotGiven: ["INVALID_ARGUMENT", "permission not given"],
  rootUserMissing: ["FAILED_PRECONDITION", "root user does not exist"],
  rootRoleMissing: ["FAILED_PRECONDITION", "root user does not have root role"],
  badManagement: ["INVALID_ARGUMENT", "invalid auth management"],
  authOff: ["FAILED_PRECONDITION", "authentication is not enabled"],
  authFailed: ["INVALID_ARGUMENT", "authentication failed, invalid user ID or password"],
  badToken: ["UNAUTHENTICATED", "invalid auth token"],
  notAllowed: ["PERMISSION_DENIED", "permission denied"],
} as const satisfies Readonly<Record<string, Refusal>>;

export type RefusalName = keyof typeof refusals;

/** Builds the etcd error with this name. */
export function refusal(name: RefusalName): StatusError {
  const [status, text] = refusals[name];
  return new StatusError(status, `etcdserver: ${text}`);
}

/** The etcd error for each of our error codes. Codes with no equivalent are passed through. */
const byCode: { readonly [Code in EngineErrorCode]?: RefusalName } = {
  COMPACTED: "compacted",
  KEY_NOT_FOUND: "keyNotFound",
  LEASE_NOT_FOUND: "leaseNotFound",
  LEASE_EXISTS: "leaseExists",
  DISK_FULL: "noSpace",
  RATE_LIMITED: "tooManyRequests",
  CLUSTER_UNAVAILABLE: "noLeader",
  NOT_LEADER: "leaderChanged",
  LEADER_CHANGED: "leaderChanged",
  PROPOSE_FAILED: "leaderChanged",
  OUTCOME_UNKNOWN: "timedOut",
  CLOSED: "stopped",
  VERSION_MISMATCH: "notCapable",
  DATA_CORRUPTION: "corrupt",
  LEARNER_NOT_READY: "learnerNotReady",
  QUORUM_AT_RISK: "quorumAtRisk",
  CHANGE_IN_PROGRESS: "unhealthy",
  VERSION_CONFLICT: "unhealthy",
  UNAUTHENTICATED: "badToken",
  PERMISSION_DENIED: "notAllowed",
};

/** Translates an error into etcd's equivalent. Unexpected errors (bugs) are left unchanged. */
export function toEtcdError(error: unknown): unknown {
  if (!isEngineError(error)) return error;
  if (error.message === NOBODY.message) return refusal("noUser");
  const name = byCode[error.code];
  if (name !== undefined) return refusal(name);
  if (error.code !== "INVALID_REQUEST") return error;
  return new StatusError("INVALID_ARGUMENT", `etcdserver: ${error.message}`);
}

/**
 * Like `toEtcdError`, for calls that etcd serves through an internal client, which keeps an error's
 * text but loses its status code. `UNAVAILABLE` is preserved so that clients try another member.
 */
export function toEtcdTextError(error: unknown): unknown {
  const told = toEtcdError(error);
  if (!(told instanceof StatusError) || told.status === "UNAVAILABLE") return told;
  return unknown(told.message);
}

/** Builds an error whose text is not one of etcd's `rpctypes` errors. */
export function unknown(text: string): StatusError {
  return new StatusError("UNKNOWN", text);
}
