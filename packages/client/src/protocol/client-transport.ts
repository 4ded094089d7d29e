import type { KvQueryResult } from "@d-engine/codec";
import type { EngineErrorCode, LeaderHint } from "@d-engine/core";
import type {
  ClusterView,
  Consistency,
  MembershipSnapshot,
  ScanResult,
} from "../api/client-types.js";
import type { WatchInput, WatchOutput } from "./watch-messages.js";

/**
 * What a node is asked. Bytes in it are not changed while the call is under way.
 * @internal
 */
export type TransportRequest =
  | {
      readonly kind: "write";
      /** An encoded `d_engine.client.WriteCommand`. */
      readonly command: Uint8Array;
    }
  | {
      readonly kind: "read";
      readonly keys: readonly Uint8Array[];
      /** `undefined` leaves the level to the node. */
      readonly consistency: Consistency | undefined;
    }
  | {
      readonly kind: "scan";
      readonly prefix: Uint8Array;
      readonly consistency: Consistency | undefined;
    }
  | {
      readonly kind: "query";
      /** An encoded `d_engine.kv.v1.Query`. */
      readonly query: Uint8Array;
      readonly consistency: Consistency | undefined;
    }
  | { readonly kind: "metadata" };

/**
 * The kinds of calls that a client makes.
 * @internal
 */
export type TransportMethod = TransportRequest["kind"];

/**
 * The request of one kind.
 * @internal
 */
export type TransportRequestOf<Method extends TransportMethod> = Extract<
  TransportRequest,
  { readonly kind: Method }
>;

/**
 * What a write did.
 * @internal
 */
export interface WriteAnswer {
  readonly succeeded: boolean;
  /** The store revision after it. */
  readonly revision: number;
  /** Whether the key existed before. */
  readonly existed: boolean;
  /** An encoded `d_engine.kv.v1.CommandResult`, of a command that has one. */
  readonly detail?: Uint8Array | undefined;
}

/**
 * What each kind of call is answered with; bytes in it belong to the caller.
 * @internal
 */
export interface TransportResults {
  readonly write: WriteAnswer;
  /** In the order of the keys; `undefined` where there is none. */
  readonly read: readonly (Uint8Array | undefined)[];
  readonly scan: ScanResult;
  /** Bytes in it are views of the answer. */
  readonly query: KvQueryResult;
  readonly metadata: ClusterView;
}

/**
 * Bounds of one attempt.
 * @internal
 */
export interface TransportCallOptions {
  /** Milliseconds from now after which the call ends with `deadline`. Greater than 0. */
  readonly timeoutMs: number;
  /**
   * The same for an answer that is on its way by then: begun anew elsewhere it would take as long again.
   * @defaultValue `timeoutMs`
   */
  readonly arrivalTimeoutMs?: number | undefined;
  /** Ends the call with `aborted`. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Why a call has no answer.
 * - `unreachable`: never left this process, so it had no effect.
 * - `lost`: the connection broke while it was under way; it may have been executed.
 * - `deadline`: its time was up; it may have been executed, or may be yet.
 * - `aborted`: the caller's signal; it may have been executed if it was sent.
 * - `refused`: the node answered with an error, or with what is no answer, and `code` says which.
 * @internal
 */
export type TransportFailure =
  | {
      readonly kind: "unreachable" | "lost" | "deadline" | "aborted";
      /** One line: which node, and what happened. */
      readonly message: string;
    }
  | {
      readonly kind: "refused";
      readonly message: string;
      readonly code: EngineErrorCode;
      readonly leader?: LeaderHint | undefined;
      readonly retryAfterMs?: number | undefined;
      readonly cause?: unknown;
    };

/**
 * How one attempt ended.
 * @internal
 */
export type TransportAnswer<Method extends TransportMethod = TransportMethod> =
  | { readonly kind: "answered"; readonly result: TransportResults[Method] }
  | { readonly kind: "failed"; readonly failure: TransportFailure };

/**
 * What a node is asked to tell of, from now on.
 * @internal
 */
export type TransportStreamRequest =
  | { readonly kind: "watchMembership" }
  /** Many watches, as what is sent in the stream says. */
  | { readonly kind: "watch" };

/**
 * The kinds of streams that a client opens.
 * @internal
 */
export type TransportStreamKind = TransportStreamRequest["kind"];

/**
 * The request of one kind.
 * @internal
 */
export type TransportStreamRequestOf<Kind extends TransportStreamKind> = Extract<
  TransportStreamRequest,
  { readonly kind: Kind }
>;

/**
 * What each kind of stream brings.
 * @internal
 */
export interface TransportStreamMessages {
  readonly watchMembership: MembershipSnapshot;
  readonly watch: WatchOutput;
}

/**
 * What is sent in each kind of stream, once it is open.
 * @internal
 */
export interface TransportStreamInputs {
  readonly watchMembership: never;
  readonly watch: WatchInput;
}

/**
 * Bounds of one stream.
 * @internal
 */
export interface TransportStreamOptions {
  /** Milliseconds from now until the first message, beyond which the stream fails with `deadline`. */
  readonly timeoutMs: number;
  /** Fails the stream with `aborted`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Asks the cluster for its revision, which is not below that of any write answered before: for nodes that
   * do not say where a watch begins.
   */
  readonly revisionNow?: (() => Promise<number>) | undefined;
}

/**
 * What comes next of a stream.
 * @internal
 */
export type TransportStreamEvent<Message> =
  | { readonly kind: "received"; readonly message: Message }
  | { readonly kind: "failed"; readonly failure: TransportFailure };

/**
 * One stream of messages from one node, in order, none left out. What was not taken yet is bounded:
 * beyond that the node is not read from.
 * @internal
 */
export interface TransportStream<Message, Input = never> {
  /**
   * Sends this, in order, as soon as the stream is there; nothing after its end. Whoever sends
   * bounds how much that is.
   */
  send(input: Input): void;
  /**
   * Waits for the next message, or for how the stream ended: a proper end is `lost` too, as more was
   * expected. After the end it says the same again. Never rejects; one is awaited at a time.
   */
  next(): Promise<TransportStreamEvent<Message>>;
  /** The next message, if there is one already: many that came together cost less without a wait for each. */
  take?(): Message | undefined;
  /** Breaks the stream: it has failed with `aborted`. Idempotent. */
  cancel(): void;
}

/**
 * Carries calls and streams to nodes. The only thing that retry and routing know of the network, so
 * that they can be run against a simulated one (rule R21).
 * @internal
 */
export interface ClientTransport {
  /** Makes one attempt, at one node. Never rejects, never retries. */
  call<Method extends TransportMethod>(
    address: string,
    request: TransportRequestOf<Method>,
    options: TransportCallOptions,
  ): Promise<TransportAnswer<Method>>;
  /** Opens a stream from one node. Never throws: what goes wrong is what the stream ends with. */
  open<Kind extends TransportStreamKind>(
    address: string,
    request: TransportStreamRequestOf<Kind>,
    options: TransportStreamOptions,
  ): TransportStream<TransportStreamMessages[Kind], TransportStreamInputs[Kind]>;
  /**
   * Grows with every byte that comes from the node at `address`, by which one that is in the middle of a
   * large message is told from one that is gone. A transport that cannot tell leaves it out.
   */
  bytesReceived?(address: string): number | undefined;
  /**
   * Keeps connections to these addresses, opening what is missing, and drops the idle others.
   */
  retain(addresses: readonly string[]): void;
  /** Whether there is a connection to `address`. A transport that cannot tell leaves it out. */
  isConnected?(address: string): boolean;
  /** The node at `address` has not served a call or a watch. When that lasts, a transport may connect anew. */
  unserved?(address: string): void;
  /** Breaks what is open. Idempotent. */
  close(): Promise<void>;
}
