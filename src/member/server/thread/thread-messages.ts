import type { NodeId } from "../../../base/ids.ts";
import type { Consistency, MemberInfo, ScanResult } from "../../../client/api/client-types.ts";
import type { KeySelection } from "../../../client/api/key-selection.ts";
import type { KvWriteOutcome } from "../../../client/api/kv/kv-port.ts";
import type { WatchBatch, WatchOptions } from "../../../client/api/watch-types.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import type { ControlRequest, EngineStatus } from "../control/control-calls.ts";
import type { SentError } from "../control/sendable.ts";
import type { LeaseMemory } from "./shared-lease.ts";

/*
 * Messages between an engine and its callers in another thread. They are sent in arrays, one per
 * event-loop iteration. Both ends run the same version, so no encoding is needed.
 */

/** A caller's request, without its call options. */
export type ThreadRequest =
  | { readonly kind: "write"; readonly command: Uint8Array }
  | { readonly kind: "read"; readonly keys: readonly Uint8Array[] }
  | { readonly kind: "scan"; readonly prefix: Uint8Array }
  | { readonly kind: "query"; readonly query: KvQuery }
  | { readonly kind: "members" }
  | { readonly kind: "leaderId" }
  | ({ readonly kind: "control" } & ControlRequest)
  /** Starts a watch with an id chosen by the caller. */
  | {
      readonly kind: "watch";
      readonly watch: number;
      readonly selection: KeySelection;
      readonly options: Omit<WatchOptions, "signal">;
    }
  | { readonly kind: "next"; readonly watch: number };

export type ThreadRequestKind = ThreadRequest["kind"];

/** The result type of each kind of request. */
export interface ThreadResults {
  readonly write: KvWriteOutcome;
  readonly read: (Uint8Array | undefined)[];
  readonly scan: ScanResult;
  readonly query: KvQueryResult;
  readonly members: readonly MemberInfo[];
  readonly leaderId: NodeId | undefined;
  readonly control: unknown;
  /** The revision after which the watch starts. */
  readonly watch: number;
  readonly next: { readonly batch: WatchBatch | undefined; readonly revision: number };
}

export interface ThreadRequestOptions {
  readonly timeoutMs?: number;
  readonly consistency?: Consistency;
  /** See `WriteOptions.keepsOrder`. */
  readonly keepsOrder?: boolean;
  /** See `WriteOptions.sendsOnce`. */
  readonly sendsOnce?: boolean;
}

export type CallerMessage =
  | {
      readonly kind: "call";
      readonly id: number;
      readonly request: ThreadRequest;
      readonly bounds: ThreadRequestOptions;
      /** Whether a `cancel` may follow. */
      readonly cancelable: boolean;
    }
  | { readonly kind: "cancel"; readonly id: number }
  | { readonly kind: "unwatch"; readonly watch: number }
  /** Acknowledges this many bytes of `CacheMessage` data. */
  | { readonly kind: "taken"; readonly bytes: number }
  /** This message is ordered after all earlier calls, so that they still finish. */
  | { readonly kind: "close" };

/** The node's view of the leader and the membership. */
export type ThreadStatus = Pick<EngineStatus, "leader" | "awaitsVote" | "membership">;

/** The initial state sent to a thread that connects to the engine. */
export interface ThreadWelcome {
  readonly status: ThreadStatus;
  /** If `undefined`, all reads go to the engine. */
  readonly localReads: LocalReads | undefined;
}

/** The settings and lease state needed to serve reads from a `ReadCache`. */
export interface LocalReads {
  readonly defaultConsistency: Consistency;
  readonly allowClientOverride: boolean;
  readonly lease: LeaseMemory;
}

/** Marks a key that is cached as not existing. */
export const ABSENT = -1;
/** Marks a key that leaves the cache. */
export const EVICTED = -2;

/** An update to the read cache. It precedes any message that reflects its changes. */
export interface CacheMessage {
  readonly kind: "cache";
  /** If true, the cache must be cleared first. */
  readonly clears: boolean;
  /** The changed keys, as strings with one character per byte. A key may occur more than once. */
  readonly keys: readonly string[];
  /** The length of each value, `ABSENT` or `EVICTED`. `values` concatenates the values. */
  readonly lengths: readonly number[];
  readonly values: Uint8Array;
  /** The size to acknowledge for flow control. */
  readonly bytes: number;
  /** The cache's revision after this update, which is the engine's applied revision. */
  readonly revision: number;
}

export type EngineMessage =
  | CacheMessage
  | { readonly kind: "answer"; readonly id: number; readonly result: unknown }
  | { readonly kind: "failure"; readonly id: number; readonly error: SentError }
  /** Reports the revision reached by a watch that has no pending events. */
  | { readonly kind: "progress"; readonly watch: number; readonly revision: number }
  | { readonly kind: "status"; readonly status: ThreadStatus }
  /** The node has stopped, so no call after `lastId` can have an effect. */
  | { readonly kind: "stopped"; readonly lastId: number };
