import type { LeaderHint } from "../../../base/errors.ts";
import type { LogIndex, NodeId, Term } from "../../../base/ids.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type {
  BackupReport,
  DivergenceReport,
  Verification,
} from "../../../client/api/admin/cluster-admin.ts";
import type { ListRequest, SpaceRequest } from "../../../client/api/admin/space-requests.ts";
import type {
  Compacted,
  KeyListing,
  SpaceReport,
  StoreUsage,
} from "../../../client/api/admin/space-types.ts";
import type { KeyValue } from "../../../client/api/client-types.ts";
import type { RoleKind } from "../../../raft/effects.ts";
import type { MembershipChange } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import type { PeerStatus } from "../../../raft/status.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import type { Health } from "../driver/condition/health.ts";
import type { MembershipListener } from "../driver/membership/membership-feed.ts";
import type {
  DeadlineOptions,
  DriverReadOptions,
  MembershipChangeOptions,
} from "../driver/request-options.ts";
import type { LocalWatch, WatchSpec } from "../watch/local-watch.ts";
import type { Caller } from "./caller.ts";
import type { NodeAuth } from "./node-auth.ts";

export type { WriteOutcome } from "../../../store/kv/write-outcome.ts";

/** A node's current view of itself. */
export interface LocalNodeStatus {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  readonly role: RoleKind;
  readonly term: Term;
  readonly leaderId: NodeId | undefined;
  /** Whether this node is the leader and has applied its no-op entry, so that it can serve. */
  readonly leaderReady: boolean;
  readonly commitIndex: LogIndex;
  readonly lastApplied: LogIndex;
  readonly lastLogIndex: LogIndex;
  /** The configuration in effect, which may not be committed yet. */
  readonly configuration: MembershipConfiguration;
  /** Log index of the latest committed configuration, or 0 for the initial members. */
  readonly configurationVersion: LogIndex;
  /** Store revision of the applied state. */
  readonly revision: number;
  readonly logBytes: number;
  readonly keys: number;
  /** Size of the latest snapshot, or 0 if there is none. */
  readonly snapshotBytes: number;
  readonly leases: number;
  readonly watches: number;
  readonly uptimeMs: number;
  /** Replication progress of the other members. Only the leader has it. */
  readonly peers: readonly Pick<PeerStatus, "id" | "matchIndex" | "silentMs">[];
  /** Whether clients must authenticate. @defaultValue false */
  readonly authEnabled?: boolean;
  /** Whether this node of a multi-node cluster has no cluster secret. @defaultValue false */
  readonly lacksClusterSecret?: boolean;
  /** One message for each limit that differs between members. @defaultValue none */
  readonly limitWarnings?: readonly string[];
  /** Set if the node takes scheduled backups while it leads. */
  readonly backups?: BackupReport;
  /** Set while the data of some member is known to differ from this node's. */
  readonly divergence?: DivergenceReport | undefined;
  /** See `NodeReport.damage`. */
  readonly damage?: string;
}

/** The comparison of a node's data with that of the other members. */
export interface DataIntegrity {
  readonly monitor: {
    readonly alarm: DivergenceReport | undefined;
    /** How often a member was found to differ. */
    readonly found: number;
  };
  readonly checks: {
    /** The number of state checks that this node has finished. */
    readonly finished: number;
    /** Checks the state now. Waits at most `waitMs` for the members that are still hashing. */
    verify(waitMs: number, signal?: CancelSignal): Promise<Verification>;
  };
}

/** Tells what takes up a node's memory and disk. @internal */
export interface NodeSpace {
  /** Takes constant time. */
  usage(): StoreUsage;
  report(request: SpaceRequest, options: ReadRequestOptions): Promise<SpaceReport>;
  list(request: ListRequest, options: ReadRequestOptions): Promise<KeyListing>;
  /** Compacts up to `revision`, or the current one for 0. Writes through `via`, which may forward. */
  compactHistory(revision: number, via: LocalNode, options: ReadRequestOptions): Promise<void>;
  /** Returns this node's unused disk space to the file system. */
  release(options: ReadRequestOptions): Promise<Compacted>;
}

export interface WriteRequestOptions extends DeadlineOptions {
  /** Shortens the time for which a waiting exchange is held. @internal */
  readonly waitMsMax?: number | undefined;
  /** See `WriteOptions.onOrdered`. @internal */
  readonly onOrdered?: (() => void) | undefined;
  /** The node keeps the order of the writes that have the same origin. @internal */
  readonly origin?: object | undefined;
  /** See `WriteOptions.sendsOnce`. @internal */
  readonly sendsOnce?: boolean | undefined;
  /** @defaultValue the embedding program */
  readonly caller?: Caller | undefined;
}

export interface WatchRequestOptions {
  /** @defaultValue the embedding program */
  readonly caller?: Caller | undefined;
  /** Aborting this signal ends the watch with the signal's reason. */
  readonly signal?: CancelSignal | undefined;
}

export interface ReadRequestOptions extends DriverReadOptions {
  /** A read of several keys stops with `INVALID_REQUEST` at this size. @internal */
  readonly answerBytesMax?: number | undefined;
  /** @defaultValue the embedding program */
  readonly caller?: Caller | undefined;
}

export interface QueryRequestOptions extends ReadRequestOptions {
  /** Shortens the time for which a subscriber's request is held. @internal */
  readonly waitMsMax?: number | undefined;
  /** Approximate size limit for the returned entries. At least one entry is always returned. */
  readonly bytesMax?: number | undefined;
}

export interface ScanRequestOptions extends ReadRequestOptions {
  /** Size limit. A larger result is rejected with `INVALID_REQUEST`. Unlimited by default. */
  readonly bytesMax?: number | undefined;
}

/** Reads and changes the membership that a node has applied. */
export interface LocalMembership {
  /** The committed configuration. Its version is the index of its log entry. */
  readonly configuration: MembershipConfiguration;
  /** Calls `listener` with each new configuration, in order. Returns an unsubscribe function. */
  subscribe(listener: MembershipListener): () => void;
  /** See `Driver.changeMembership`. */
  change(
    change: MembershipChange,
    options?: MembershipChangeOptions,
  ): Promise<MembershipConfiguration>;
}

/**
 * The operations that a node serves without forwarding, used by both the gRPC services and the
 * embedded client. All failures are `EngineError`s. On a non-leader, writes reject with
 * `NOT_LEADER` and a leader hint.
 */
export interface LocalNode {
  status(): LocalNodeStatus;
  /** Returns the status for all health endpoints. Also works after the node has stopped. */
  health(): Health;
  readonly identity: NodeIdentity;
  readonly membership: LocalMembership;
  readonly auth: NodeAuth;
  /** Absent on a node that was opened only for a command, and so has no peers. */
  readonly integrity?: DataIntegrity | undefined;
  /** Set by a server with `backupTo`. Resolves to a revision that the target has. @internal */
  readonly backUp?: ((isFull: boolean, signal: AbortSignal) => Promise<number>) | undefined;
  /** Set by a server. @internal */
  readonly space?: NodeSpace | undefined;
  leaderHint(): LeaderHint | undefined;
  /** Validates, appends and applies an encoded `WriteCommand`, taking ownership of its bytes. */
  write(command: Uint8Array, options?: WriteRequestOptions): Promise<WriteOutcome>;
  /** Reads keys at one revision. Values are views into the store; copy them for users. */
  read(
    keys: readonly Uint8Array[],
    options?: ReadRequestOptions,
  ): Promise<readonly (Uint8Array | undefined)[]>;
  scan(
    prefix: Uint8Array,
    options?: ScanRequestOptions,
  ): Promise<{ readonly entries: readonly KeyValue[]; readonly revision: number }>;
  /**
   * Runs a range or lease query, encoded or not. A range that is too large is truncated and sets
   * `more`. Rejects with `COMPACTED` if the requested revision has been compacted.
   */
  query(query: Uint8Array | KvQuery, options?: QueryRequestOptions): Promise<KvQueryResult>;
  /**
   * Watches the changes that this node applies, in any role.
   *
   * @throws EngineError synchronously: `INVALID_REQUEST`, `COMPACTED`, `RATE_LIMITED`, `CLOSED`
   */
  watch(spec: WatchSpec, options?: WatchRequestOptions): LocalWatch;
}
