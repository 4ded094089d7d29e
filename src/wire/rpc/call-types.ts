/** gRPC metadata, with lowercase names and printable ASCII values. @internal */
export type CallHeaders = Readonly<Record<string, string>>;

/**
 * Received metadata. The gRPC library's `Metadata` satisfies this interface, which avoids a copy.
 * @internal
 */
export interface ReceivedHeaders {
  get(name: string): readonly (string | Uint8Array)[];
}

/** A call's final status: a `CALL_STATUS` code, a message and the trailers. @internal */
export interface CallEnd {
  readonly code: number;
  readonly details: string;
  readonly metadata: ReceivedHeaders;
  /** Set if the server is known not to have processed the call. */
  readonly isUntouched?: true;
}

/** Parameters for starting a call. @internal */
export interface CallStart {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly headers?: CallHeaders | undefined;
  /** Milliseconds until the call fails with `DEADLINE_EXCEEDED`. @defaultValue no deadline */
  readonly timeoutMs?: number | undefined;
  /**
   * Set if the caller does its own batching. Messages are then flushed immediately instead of at
   * the end of the event-loop iteration.
   * @defaultValue false
   */
  readonly isGathered?: boolean;
  /** Whether long messages are compressed, in both directions, if the server offers that too. */
  readonly offersCompression?: boolean;
  /** Called with the response headers once the server accepts the call. */
  readonly greeted?: ((headers: ReceivedHeaders) => void) | undefined;
}

/** Receives the messages and final status of a call. @internal */
export interface CallListener {
  received(message: Uint8Array): void;
  /** Called once, after all messages. */
  ended(end: CallEnd): void;
}

/** A bidirectional streaming call. @internal */
export interface OpenCall {
  /**
   * `taken` is called once the message has been handed to the connection. For `mayCompress`, see
   * `offersCompression`. Such a call may be half-closed only after its last message was taken.
   */
  send(message: Uint8Array, taken?: () => void, mayCompress?: boolean): void;
  /** Half-closes the call. The server ends it after responding. */
  end(): void;
  /** Cancels the call. Idempotent. */
  cancel(): void;
  /** Stops receiving until `resume`. Flow control holds back the sender meanwhile. */
  pause(): void;
  resume(): void;
}

/**
 * Makes calls to one node. Clients, call forwarding and peers use only this interface, so they can
 * all run on a simulated network.
 * @internal
 */
export interface CallChannel {
  /**
   * The number of bytes received from the node, including flow-control frames. Unlike the number of
   * bytes sent, it shows that a node is alive during a large transfer. Optional.
   */
  readonly bytesReceived?: number | undefined;
  /** Makes a unary call and calls `done` once with the result. Returns a cancel function. */
  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void;
  /** Opens a streaming call. The listener is always called asynchronously. */
  open(call: CallStart, listener: CallListener): OpenCall;
  /**
   * Pings the node and calls `done` with the round-trip time in milliseconds. Returns false, doing
   * nothing, if there is no connection or the previous probe is still unanswered. Optional.
   */
  probe?(done: (roundTripMs: number) => void): boolean;
  /** Cancels all in-flight calls. Idempotent. */
  close(): void;
}

/**
 * A channel that exposes its connection state, so that callers can distinguish "could not connect"
 * (no effect) from "connection lost" (unknown outcome).
 * @internal
 */
export interface NodeChannel extends CallChannel {
  /** Whether a call would be sent immediately. Starts connecting if not. */
  readonly isUp: boolean;
  /** Waits for a connection. Resolves to false on the first failed attempt or on timeout. */
  becomesUp(timeoutMs: number): Promise<boolean>;
  /** Returns a one-line explanation of why the channel could not connect. */
  noConnection(): Promise<string>;
  /** Uses a new connection for later calls. In-flight calls finish on the old one. */
  renew(): void;
}
