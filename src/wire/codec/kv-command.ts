import type { ExchangeCommand } from "./exchange.ts";
import type { PutCommand } from "./put-command.ts";

/**
 * The commands, results and queries of `d_engine.kv.v1` as plain values, for features beyond the
 * upstream protocol's three basic writes. Decoded byte arrays are views of the message.
 */

/** The range [`key`, `rangeEnd`). An empty end is unbounded; `undefined` selects only `key`. */
export interface KeySpan {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array | undefined;
}

/** The contents of `WriteCommand.kv_command`. */
export type KvCommand =
  | TxnCommand
  | PutCommand
  | DeleteRangeCommand
  | LeaseGrantCommand
  | LeaseKeepAliveCommand
  | LeaseRevokeCommand
  | CompactCommand
  | ExpireCommand
  | TimeCommand
  | AuthCommand
  | BeginCommand
  | ExchangeCommand
  | AddCommand;

/** Runs `success` if all compares hold, otherwise `failure`. All changes share one revision. */
export interface TxnCommand {
  readonly kind: "txn";
  readonly compares: readonly Compare[];
  readonly success: readonly TxnOperation[];
  readonly failure: readonly TxnOperation[];
  /** Lifts the limits on nesting and on deleted keys. Only the outermost transaction's counts. */
  readonly unlimited?: boolean;
}

export type CompareTarget = "version" | "createRevision" | "modRevision" | "value" | "lease";
export type CompareResult = "equal" | "greater" | "less" | "notEqual";

/**
 * A condition that every key in the span must satisfy. All numeric fields of a missing key are 0.
 */
export interface Compare extends KeySpan {
  /** A field of each key, or `count` for the number of keys in the span. */
  readonly target: CompareTarget | "count";
  readonly result: CompareResult;
  /** The operand for every target except `value`. */
  readonly number: number;
  /** The operand for the `value` target. The compare always fails for a missing key. */
  readonly value: Uint8Array;
  /** Replaces `number` for the `lease` target: the lease ID as etcd clients know it. */
  readonly alias?: bigint;
}

export type TxnOperation = PutCommand | DeleteRangeCommand | RangeQuery | TxnCommand;

export interface DeleteRangeCommand extends KeySpan {
  readonly kind: "deleteRange";
  /** Lifts the limit on deleted keys. Inside a transaction, only the transaction's counts. */
  readonly unlimited?: boolean;
}

export interface LeaseGrantCommand {
  readonly kind: "leaseGrant";
  /** The lease id, or 0 to let the store choose one. */
  readonly id: number;
  readonly ttlMs: number;
  /** Whether the lease is a session, in which writes can be retried safely. */
  readonly session: boolean;
  /**
   * The lease ID chosen by an etcd client: any signed 64-bit integer outside the range of native
   * ids. `id` must then be 0. If omitted, etcd clients use the native id.
   */
  readonly alias?: bigint;
  /** Maximum number of keys attached to the lease. Defaults to 1,000. */
  readonly keysMax?: number;
}

export interface LeaseKeepAliveCommand {
  readonly kind: "leaseKeepAlive";
  readonly id: number;
  /** Identifies the lease by its etcd alias. `id` must then be 0. */
  readonly alias?: bigint;
}

export interface LeaseRevokeCommand {
  readonly kind: "leaseRevoke";
  readonly id: number;
  /** Identifies the lease by its etcd alias. `id` must then be 0. */
  readonly alias?: bigint;
}

/** Discards values overwritten or deleted before `revision`, making it the oldest readable one. */
export interface CompactCommand {
  readonly kind: "compact";
  readonly revision: number;
}

/** Expires each listed lease whose deadline is unchanged. Only the leader proposes this command. */
export interface ExpireCommand {
  readonly kind: "expire";
  readonly leases: readonly LeaseDeadline[];
}

export interface LeaseDeadline {
  readonly id: number;
  readonly deadlineMs: number;
}

/** Carries only the timestamp of the enclosing write. Only the leader proposes this command. */
export interface TimeCommand {
  readonly kind: "time";
}

/**
 * Sets the revision of a never-modified store to 1, the revision at which etcd starts. With
 * `toRevision`, it raises the revision of a restored store instead. Only a leader proposes that form.
 */
export interface BeginCommand {
  readonly kind: "begin";
  /** The revision that the restore left. The command has no effect at any other. */
  readonly fromRevision?: number;
  readonly toRevision?: number;
}

/** Adds `increase - decrease` to the decimal integer at `key`. `command.proto` has the rules. */
export interface AddCommand {
  readonly kind: "add";
  readonly key: Uint8Array;
  readonly increase: number;
  readonly decrease: number;
  /** The TTL that the key gets if it is created, or 0. */
  readonly ttlMs: number;
  /** The Unix time at which the key expires if it is created, or 0. */
  readonly expiresAtMs: number;
}

export type AuthChangeKind =
  | "enable"
  | "disable"
  | "addUser"
  | "deleteUser"
  | "setPassword"
  | "grantRole"
  | "revokeRole"
  | "addRole"
  | "deleteRole"
  | "grantPermission"
  | "revokePermission"
  | "addToken"
  | "deleteToken";

export type AuthRight = "read" | "write" | "readwrite";

/**
 * Changes users, roles, permissions or tokens. Only nodes propose this command. Fields that do not
 * apply to the kind of change are empty.
 */
export interface AuthCommand extends KeySpan {
  readonly kind: "auth";
  readonly change: AuthChangeKind;
  readonly user: string;
  readonly role: string;
  readonly right: AuthRight;
  /** The verifier for a password or token, or the token signing key. */
  readonly secret: Uint8Array;
  /** The token's identifier. */
  readonly token: string;
  /**
   * Applies etcd's rules: user and role names may be any text (stored here as UTF-8, one character
   * per byte), and the root role can be added, changed and deleted like any other.
   */
  readonly etcd?: boolean;
}

/** The user on whose behalf a write is executed. Set by the leader. */
export interface Identity {
  /** The user name; empty if `local` is true. */
  readonly user: string;
  /** The auth epoch at which the user was created or the password was last set. */
  readonly epoch: number;
  /** True for the program that embeds the node. */
  readonly local: boolean;
}

/**
 * Identifies a write within a session, so that it is applied only once however often it is retried.
 */
export interface SessionMark {
  /** The id of the session's lease. */
  readonly id: number;
  /** The write's sequence number in the session, starting at 1. */
  readonly sequence: number;
  /** The client has received the results of all writes up to and including this sequence number. */
  readonly acknowledged: number;
}

/** A key with its value and metadata. */
export interface KvPair {
  readonly key: Uint8Array;
  /** Empty in a keys-only read. */
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
}

/** The details of a command's outcome that `WriteResult` does not cover. */
export type CommandResult =
  | ({ readonly kind: "txn" } & TxnResult)
  | ({ readonly kind: "lease" } & LeaseResult)
  | { readonly kind: "deleted"; readonly deleted: number };

export interface TxnResult {
  readonly succeeded: boolean;
  /** One result per executed operation, in order. */
  readonly results: readonly TxnOperationResult[];
  /** The transaction has failed and has waited for its turn (rule: turns). @internal */
  readonly retryNow?: true;
}

export type TxnOperationResult =
  | { readonly kind: "put" }
  | { readonly kind: "deleted"; readonly deleted: number }
  | ({ readonly kind: "range" } & RangeResult)
  | ({ readonly kind: "txn" } & TxnResult);

export interface LeaseResult {
  readonly id: number;
  readonly ttlMs: number;
}

export interface RangeResult {
  readonly entries: readonly KvPair[];
  /** Total number of keys in the range, regardless of the limit. */
  readonly count: number;
  /** Whether the result was truncated by the limit or the maximum response size. */
  readonly more: boolean;
  /** The revision that was read. */
  readonly revision: number;
}

/** A read that the upstream protocol does not offer. */
export type KvQuery = SelectiveRangeQuery | LeaseTimeToLiveQuery | LeaseListQuery;

export interface RangeQuery extends KeySpan {
  readonly kind: "range";
  /** Maximum number of keys to return, or 0 for no limit. */
  readonly limit: number;
  /**
   * The revision to read, or 0 for the current state. In a transaction, it must precede the
   * transaction's own revision.
   */
  readonly revision: number;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  readonly descending: boolean;
}

/** A standalone range read. Ranges inside transactions cannot have a selection. */
export interface SelectiveRangeQuery extends RangeQuery {
  /** Older nodes ignore the selection, so the response reports whether it was applied. */
  readonly selection?: RangeSelection;
}

/**
 * Filters and sorts the keys of a range before the limit is applied. `descending` puts the highest
 * first, and ties are ordered by key. All bounds are inclusive.
 */
export interface RangeSelection {
  readonly sortTarget: SortTarget;
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
}

export type SortTarget = "key" | "version" | "createRevision" | "modRevision" | "value";

export interface LeaseTimeToLiveQuery {
  readonly kind: "leaseTimeToLive";
  readonly id: number;
  readonly keys: boolean;
}

export interface LeaseListQuery {
  readonly kind: "leaseList";
}

export type KvQueryResult =
  | ({ readonly kind: "range" } & SelectedRangeResult)
  | ({ readonly kind: "lease" } & LeaseStatus)
  | { readonly kind: "leases"; readonly ids: readonly number[] };

export interface SelectedRangeResult extends RangeResult {
  /** Set if the query's selection was applied. Absent if it had none or the node is too old. */
  readonly selected?: true;
}

export interface LeaseStatus {
  readonly id: number;
  /** The granted TTL, or 0 if the lease does not exist. */
  readonly ttlMs: number;
  /** Time until the lease expires, in cluster time. */
  readonly remainingMs: number;
  readonly keys: readonly Uint8Array[];
}
