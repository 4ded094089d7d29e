import type { NodeId, Term } from "../../base/ids.ts";
import type { RoleKind } from "../../raft/effects.ts";
import type { NodeStatus } from "../../raft/entry.ts";
import { type FieldChecks, isNumber, isOneOf, isSignal } from "./arguments/checks.ts";

/** Keys and values are bytes. A string is stored as UTF-8. */
export type Bytes = string | Uint8Array;

/**
 * The consistency level of a read.
 * - `linearizable`: sees every write that was acknowledged before the read began.
 * - `lease`: gives the same guarantee without contacting other nodes, provided that clocks run at
 *   the same rate.
 * - `eventual`: returns the node's applied state, which may be stale. Reads from the same node are
 *   monotonic.
 */
export type Consistency = "linearizable" | "lease" | "eventual";

/** Options accepted by every call. */
export interface CallOptions {
  /** Cancels the call, which rejects with `signal.reason`. A sent write may still be applied. */
  readonly signal?: AbortSignal;
  /** Timeout in milliseconds. A write that times out in flight rejects with `OUTCOME_UNKNOWN`. */
  readonly timeoutMs?: number;
}

/** @internal */
export const CALL_CHECKS: FieldChecks<CallOptions> = { signal: isSignal, timeoutMs: isNumber };

/** Options for reads. */
export interface ReadOptions extends CallOptions {
  /** @defaultValue the node's default consistency */
  readonly consistency?: Consistency;
}

/** @internal */
export const READ_CHECKS: FieldChecks<ReadOptions> = {
  ...CALL_CHECKS,
  consistency: isOneOf("linearizable", "lease", "eventual"),
};

/** The result of `put`. */
export interface PutResult {
  /** The store revision created by this write, or `undefined` from a Rust d-engine server. */
  readonly revision: number;
}

/** A key-value pair. */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** The result of `scanPrefix`. */
export interface ScanResult {
  /** The entries at a single revision, sorted by key in byte order. */
  readonly entries: readonly KeyValue[];
  /** The store revision at which the scan ran. */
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
  /** The member's role, if known. The responding node knows only its own role and the leader's. */
  readonly role: RoleKind | undefined;
  /** The `zone` that the member was started with, if any. */
  readonly zone?: string;
}

/** The cluster membership after a committed change. */
export interface MembershipSnapshot {
  /** The ids of the voters, in ascending order. */
  readonly members: readonly NodeId[];
  /** The ids of the non-voting members, in ascending order. */
  readonly learners: readonly NodeId[];
  /** The index of the log entry with this change, or 0 for the initial members. */
  readonly committedIndex: number;
}

/** Options for `watchMembership`. */
export interface WatchMembershipOptions {
  /** Ends the stream, which rejects with `signal.reason`. */
  readonly signal?: AbortSignal;
  /**
   * How long all nodes may be unreachable, in milliseconds, before the stream rejects with
   * `CLUSTER_UNAVAILABLE`. Has no effect on an embedded engine.
   * @defaultValue the client's request timeout
   */
  readonly timeoutMs?: number;
}

/** The members and the leader, as reported by one node. @internal */
export interface ClusterView {
  /** The log index of this configuration. */
  readonly version: number;
  readonly members: readonly MemberInfo[];
  /** The id of one of `members`, or `undefined` until a leader is ready to serve requests. */
  readonly leaderId: NodeId | undefined;
}
