import type { NodeId, NodeStatus, RoleKind, Term } from "@d-engine/core";
import { type FieldChecks, isNumber, isOneOf, isSignal } from "./arguments/checks.js";

/** Keys and values are bytes. A string is stored as UTF-8. */
export type Bytes = string | Uint8Array;

/**
 * How fresh a read must be.
 * - `linearizable`: sees every write that was acknowledged before the read began.
 * - `lease`: promises the same without asking other nodes. It relies on clocks that run equally
 *   fast.
 * - `eventual`: returns what this node has applied, which may be old. It never goes back on the
 *   same node.
 */
export type Consistency = "linearizable" | "lease" | "eventual";

/** Options that every call has. */
export interface CallOptions {
  /** Cancels the call, which rejects with `signal.reason`. A write that was sent may still happen. */
  readonly signal?: AbortSignal;
  /** How many milliseconds the call may take. A write in progress rejects with `OUTCOME_UNKNOWN`. */
  readonly timeoutMs?: number;
}

/** @internal */
export const CALL_CHECKS: FieldChecks<CallOptions> = { signal: isSignal, timeoutMs: isNumber };

/** Options of the reads. */
export interface ReadOptions extends CallOptions {
  /** @defaultValue the default of the node */
  readonly consistency?: Consistency;
}

/** @internal */
export const READ_CHECKS: FieldChecks<ReadOptions> = {
  ...CALL_CHECKS,
  consistency: isOneOf("linearizable", "lease", "eventual"),
};

/** The result of `put`. */
export interface PutResult {
  /** The store revision that this write made. A server in Rust does not tell it: `undefined`. */
  readonly revision: number;
}

/** A key with its value. */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** The result of `scanPrefix`. */
export interface ScanResult {
  /** The entries, sorted by the bytes of their keys, all as of one revision. */
  readonly entries: readonly KeyValue[];
  /** The store revision that the scan saw. */
  readonly revision: number;
}

/** The leader, and the term in which it was elected. */
export interface LeaderInfo {
  readonly leaderId: NodeId;
  readonly term: Term;
}

/** A member of the cluster. */
export interface MemberInfo {
  readonly id: NodeId;
  readonly address: string;
  readonly status: NodeStatus;
  /** As the answering node knows it: its own role, and who leads. */
  readonly role: RoleKind | undefined;
  /** The `zone` that the member was started with, if any. */
  readonly zone?: string;
}

/** The members after a committed change. */
export interface MembershipSnapshot {
  /** The ids of the voters, in ascending order. */
  readonly members: readonly NodeId[];
  /** The ids of members that do not vote, in ascending order. */
  readonly learners: readonly NodeId[];
  /** The index of the log entry with this change, or 0 for the initial members. */
  readonly committedIndex: number;
}

/** Options of `watchMembership`. */
export interface WatchMembershipOptions {
  /** Ends the stream, which rejects with `signal.reason`. */
  readonly signal?: AbortSignal;
  /**
   * Milliseconds in a row without any node that answers, after which it rejects with
   * `CLUSTER_UNAVAILABLE`. Means nothing to an engine in this process, which always answers.
   * @defaultValue as for calls
   */
  readonly timeoutMs?: number;
}

/**
 * The members and the leader, as one node reports them.
 * @internal
 */
export interface ClusterView {
  /** Index of the configuration entry that made this membership. */
  readonly version: number;
  readonly members: readonly MemberInfo[];
  /** Absent until the leader can serve; then one of `members`. */
  readonly leaderId: NodeId | undefined;
}
