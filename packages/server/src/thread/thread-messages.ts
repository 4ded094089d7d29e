import type {
  Consistency,
  KeySelection,
  LeaderInfo,
  MemberInfo,
  MembershipSnapshot,
  ScanResult,
  WatchBatch,
  WatchOptions,
} from "@d-engine/client";
import type { KvWriteOutcome } from "@d-engine/client/internal";
import type { KvQuery, KvQueryResult } from "@d-engine/codec";
import type { EngineError, NodeId } from "@d-engine/core";
import type { LeaseMemory } from "./shared-lease.js";

/*
 * What an engine and its callers in another thread tell each other: arrays of these messages, as
 * many as one turn has brought. Both ends are of one version, so that nothing has to be encoded.
 */

/** What a caller asks, beside the bounds of the call. */
export type ThreadRequest =
  | { readonly kind: "write"; readonly command: Uint8Array }
  | { readonly kind: "read"; readonly keys: readonly Uint8Array[] }
  | { readonly kind: "scan"; readonly prefix: Uint8Array }
  | { readonly kind: "query"; readonly query: KvQuery }
  | { readonly kind: "members" }
  | { readonly kind: "leaderId" }
  /** Begins a watch, under a number that the caller has chosen. */
  | {
      readonly kind: "watch";
      readonly watch: number;
      readonly selection: KeySelection;
      readonly options: Omit<WatchOptions, "signal">;
    }
  | { readonly kind: "next"; readonly watch: number };

export type ThreadRequestKind = ThreadRequest["kind"];

/** What each kind of request is answered with. */
export interface ThreadResults {
  readonly write: KvWriteOutcome;
  readonly read: (Uint8Array | undefined)[];
  readonly scan: ScanResult;
  readonly query: KvQueryResult;
  readonly members: readonly MemberInfo[];
  readonly leaderId: NodeId | undefined;
  /** The revision that it begins behind. */
  readonly watch: number;
  readonly next: { readonly batch: WatchBatch | undefined; readonly revision: number };
}

export interface ThreadCallBounds {
  readonly timeoutMs?: number;
  readonly consistency?: Consistency;
}

export type CallerMessage =
  | {
      readonly kind: "call";
      readonly id: number;
      readonly request: ThreadRequest;
      readonly bounds: ThreadCallBounds;
      /** Whether a `cancel` may follow. */
      readonly cancelable: boolean;
    }
  | { readonly kind: "cancel"; readonly id: number }
  | { readonly kind: "unwatch"; readonly watch: number }
  /** So much of what `CopyMessage`s brought has been taken in. */
  | { readonly kind: "taken"; readonly bytes: number }
  /** Behind every call that was made before, so that those still finish. */
  | { readonly kind: "close" };

/** What the node knows of its surroundings. */
export interface ThreadStatus {
  readonly leader: LeaderInfo | undefined;
  /** Whether the node is about to get a vote that the cluster needs, and not ready before. */
  readonly awaitsVote?: boolean;
  readonly membership: MembershipSnapshot;
}

/** What a thread begins with that calls the engine. */
export interface ThreadWelcome {
  readonly status: ThreadStatus;
  /** `undefined`: all reads go to the engine. */
  readonly localReads: LocalReads | undefined;
}

/** By what the reads of a copy are answered. */
export interface LocalReads {
  readonly defaultConsistency: Consistency;
  readonly allowClientOverride: boolean;
  readonly lease: LeaseMemory;
}

/** Changes of the copy of the applied keys; it comes before what is told of a state that has them. */
export interface CopyMessage {
  readonly kind: "copy";
  /** What the copy held before is void. */
  readonly isNew: boolean;
  /** One-byte strings. */
  readonly keys: readonly string[];
  /** Of their values, which lie in `values` one behind the other; -1: the key is gone. */
  readonly lengths: readonly number[];
  readonly values: Uint8Array;
  /** What counts as taken. */
  readonly bytes: number;
  /** That the copy has come to; `undefined` while it is being filled. */
  readonly revision: number | undefined;
  /** That the engine has come to. */
  readonly applied: number;
}

export type EngineMessage =
  | CopyMessage
  | { readonly kind: "answer"; readonly id: number; readonly result: unknown }
  | { readonly kind: "failure"; readonly id: number; readonly error: SentError }
  /** A watch that has nothing to hand out has come this far. */
  | { readonly kind: "progress"; readonly watch: number; readonly revision: number }
  | { readonly kind: "status"; readonly status: ThreadStatus };

/** An error on its way: classes and fields of one's own do not survive it. */
export interface SentError {
  readonly message: string;
  /** Of an `EngineError`. */
  readonly engine:
    | Pick<EngineError, "code" | "outcome" | "leader" | "retryAfterMs" | "oldestRevision">
    | undefined;
  readonly stack: string | undefined;
  readonly cause: SentError | undefined;
}
