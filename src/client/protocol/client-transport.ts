import type { EngineErrorCode, LeaderHint } from "../../base/errors.ts";
import type { KvQueryResult } from "../../wire/codec/kv-command.ts";
import type {
  ClusterView,
  Consistency,
  MembershipSnapshot,
  ScanResult,
} from "../api/client-types.ts";
import type { WatchInput, WatchOutput } from "./watch-messages.ts";

/** A request to a node. Its bytes must not be modified while the call is in flight. @internal */
export type TransportRequest =
  | {
      readonly kind: "write";
      /** An encoded `d_engine.client.WriteCommand`. */
      readonly command: Uint8Array;
      /** See `WriteOptions.onOrdered`. A transport may ignore it. */
      readonly onOrdered?: (() => void) | undefined;
      /** See `WriteOptions.keepsOrder`. A transport may ignore it. */
      readonly keepsOrder?: boolean | undefined;
      /** See `WriteOptions.sendsOnce`. A transport may ignore it. */
      readonly sendsOnce?: boolean | undefined;
    }
  | {
      readonly kind: "read";
      readonly keys: readonly Uint8Array[];
      /** If `undefined`, the node uses its default consistency. */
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

/** The kinds of calls that a client makes. @internal */
export type TransportMethod = TransportRequest["kind"];

/** The request type for a given method. @internal */
export type TransportRequestOf<Method extends TransportMethod> = Extract<
  TransportRequest,
  { readonly kind: Method }
>;

/** The result of a write. @internal */
export interface WriteAnswer {
  readonly succeeded: boolean;
  /** The store revision after the write. */
  readonly revision: number;
  /** Whether the key existed before. */
  readonly existed: boolean;
  /** An encoded `d_engine.kv.v1.CommandResult`, if the command has one. */
  readonly detail?: Uint8Array | undefined;
}

/** The result type for each method. The caller owns the bytes. @internal */
export interface TransportResults {
  readonly write: WriteAnswer;
  /** The values in the order of the requested keys, with `undefined` for missing keys. */
  readonly read: readonly (Uint8Array | undefined)[];
  readonly scan: ScanResult;
  /** Byte arrays in this result are views into the response. */
  readonly query: KvQueryResult;
  readonly metadata: ClusterView;
}

/** Options for one attempt. @internal */
export interface TransportCallOptions {
  /** Milliseconds until the call fails with `deadline`. Must be positive. */
  readonly timeoutMs: number;
  /**
   * A longer timeout that applies once the response is arriving, since retrying on another node
   * would take just as long.
   * @defaultValue `timeoutMs`
   */
  readonly arrivalTimeoutMs?: number | undefined;
  /** Returns a time at which the timeout of a sent call starts over. A transport may ignore it. */
  readonly pausedUntilMs?: (() => number) | undefined;
  /** Ends the call with `aborted`. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Why a call failed.
 * - `unreachable`: the call was never sent, so it had no effect.
 * - `lost`: the connection broke mid-call. The call may have been executed.
 * - `deadline`: the call timed out. It may have been executed, or may still be.
 * - `aborted`: the caller's signal aborted. The call may have been executed if it was sent.
 * - `refused`: the node returned an error or an invalid response; see `code`.
 * @internal
 */
export type TransportFailure =
  | {
      readonly kind: "unreachable" | "lost" | "deadline" | "aborted";
      /** A one-line description with the node's address and the cause. */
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

/** The outcome of one attempt. @internal */
export type TransportAnswer<Method extends TransportMethod = TransportMethod> =
  | { readonly kind: "answered"; readonly result: TransportResults[Method] }
  | { readonly kind: "failed"; readonly failure: TransportFailure };

/** A request to open a stream from a node. @internal */
export type TransportStreamRequest =
  | { readonly kind: "watchMembership" }
  /** Multiplexes many watches, which are created by messages on the stream. */
  | { readonly kind: "watch" };

/** The kinds of streams that a client opens. @internal */
export type TransportStreamKind = TransportStreamRequest["kind"];

/** The request type for a given stream kind. @internal */
export type TransportStreamRequestOf<Kind extends TransportStreamKind> = Extract<
  TransportStreamRequest,
  { readonly kind: Kind }
>;

/** The type of message received on each kind of stream. @internal */
export interface TransportStreamMessages {
  readonly watchMembership: MembershipSnapshot;
  readonly watch: WatchOutput;
}

/** The type of message sent on each kind of stream. @internal */
export interface TransportStreamInputs {
  readonly watchMembership: never;
  readonly watch: WatchInput;
}

/** Options for one stream. @internal */
export interface TransportStreamOptions {
  /** The stream fails with `deadline` if no message arrives within this many milliseconds. */
  readonly timeoutMs: number;
  /** Fails the stream with `aborted`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Fetches a cluster revision that includes every acknowledged write. Needed for nodes that do not
   * report a watch's start revision.
   */
  readonly revisionNow?: (() => Promise<number>) | undefined;
}

/** The next message or failure on a stream. @internal */
export type TransportStreamEvent<Message> =
  | { readonly kind: "received"; readonly message: Message }
  | { readonly kind: "failed"; readonly failure: TransportFailure };

/**
 * An ordered, lossless stream of messages from one node. Buffering is bounded: when the buffer is
 * full, the client stops reading from the node.
 * @internal
 */
export interface TransportStream<Message, Input = never> {
  /**
   * Sends `input` in order once the stream is open, or drops it if the stream has ended. There is
   * no backpressure, so the caller must limit what it sends.
   */
  send(input: Input): void;
  /**
   * Waits for the next message or the failure. A normal end of stream is reported as `lost`, since
   * more messages were expected. Later calls return the same failure. Never rejects. Only one call
   * may be pending.
   */
  next(): Promise<TransportStreamEvent<Message>>;
  /** Returns the next buffered message, if any. Cheaper than awaiting each message of a burst. */
  take?(): Message | undefined;
  /** Cancels the stream, which fails with `aborted`. Idempotent. */
  cancel(): void;
}

/**
 * Carries calls and streams to nodes. Retry and routing logic use only this interface, so they can
 * run against a simulated network.
 * @internal
 */
export interface ClientTransport {
  /** Makes one attempt on one node. Never rejects and never retries. */
  call<Method extends TransportMethod>(
    address: string,
    request: TransportRequestOf<Method>,
    options: TransportCallOptions,
  ): Promise<TransportAnswer<Method>>;
  /** Opens a stream from one node. Never throws; errors are reported through the stream. */
  open<Kind extends TransportStreamKind>(
    address: string,
    request: TransportStreamRequestOf<Kind>,
    options: TransportStreamOptions,
  ): TransportStream<TransportStreamMessages[Kind], TransportStreamInputs[Kind]>;
  /**
   * The number of bytes received from `address`, which distinguishes a node sending a large message
   * from a dead one. Optional.
   */
  bytesReceived?(address: string): number | undefined;
  /** Opens connections to these addresses and closes idle connections to any others. */
  retain(addresses: readonly string[]): void;
  /** Whether there is a connection to `address`. Optional. */
  isConnected?(address: string): boolean;
  /** Reports that `address` failed a request. Repeated failures may trigger a reconnect. */
  unserved?(address: string): void;
  /** Connects ahead of the next call, and forgets what an earlier node could not do. Optional. */
  prepare?(): void;
  /** Lets all calls time out by `deadlineMs`. For a transport that cannot detect a silent node. */
  endCallsBy?(deadlineMs: number): void;
  /** Cancels all calls and streams and closes the connections. Idempotent. */
  close(): Promise<void>;
}
