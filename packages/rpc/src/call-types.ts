/**
 * What a call, or its answer, comes with besides its messages: names in lower case, values in
 * printable ASCII.
 * @internal
 */
export type CallHeaders = Readonly<Record<string, string>>;

/**
 * Headers as they arrived. The gRPC library's own metadata is of this form, so that nothing is copied.
 * @internal
 */
export interface ReceivedHeaders {
  get(name: string): readonly (string | Uint8Array)[];
}

/**
 * How a call ended: a number of `CALL_STATUS`, why, and the trailers that came with it.
 * @internal
 */
export interface CallEnd {
  readonly code: number;
  readonly details: string;
  readonly metadata: ReceivedHeaders;
}

/**
 * A call that is begun.
 * @internal
 */
export interface CallStart {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly headers?: CallHeaders | undefined;
  /** Milliseconds from now after which it ends with `DEADLINE_EXCEEDED`. @defaultValue no end */
  readonly timeoutMs?: number | undefined;
  /**
   * The caller gathers what belongs together into one message, so messages need not wait for the end of the turn.
   * @defaultValue false
   */
  readonly isGathered?: boolean;
  /** The other side has taken the call up, and says who it is. */
  readonly greeted?: ((headers: ReceivedHeaders) => void) | undefined;
}

/**
 * What the other side of an open call does.
 * @internal
 */
export interface CallListener {
  received(message: Uint8Array): void;
  /** Called once, behind everything that was received. */
  ended(end: CallEnd): void;
}

/**
 * A call in which messages go both ways, each in order.
 * @internal
 */
export interface OpenCall {
  /** `taken` is called when the connection has the message. */
  send(message: Uint8Array, taken?: () => void): void;
  /** No more is sent; the other side ends the call when it has answered. */
  end(): void;
  /** Breaks the call. Idempotent. */
  cancel(): void;
  /** Nothing more is received until `resume`; what comes meanwhile stays with the other side. */
  pause(): void;
  resume(): void;
}

/**
 * Makes calls to one node, however their bytes travel. The only thing that clients, forwarding and
 * peers know of connections, so that all of them can be run on a simulated network.
 * @internal
 */
export interface CallChannel {
  /**
   * Grows with every byte that comes from the node, also with those by which it takes what it is sent.
   * So a node that is in the middle of a large message is known to be there. What has merely left this
   * process shows nothing of that kind. A channel that cannot tell leaves it out.
   */
  readonly bytesReceived?: number | undefined;
  /**
   * Sends one request and tells what came of it, once: the answer, or how the call ended without one.
   * Returns what cancels the call.
   */
  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void;
  /** What becomes of the call is told to the listener, later. */
  open(call: CallStart, listener: CallListener): OpenCall;
  /** Breaks what is under way. Idempotent. */
  close(): void;
}

/**
 * A channel that tells whether it is connected, so that "could not connect", which has no effect, and
 * "broke on the way" stay apart.
 * @internal
 */
export interface NodeChannel extends CallChannel {
  /** Whether a call would be sent at once; begins to connect if not. */
  readonly isUp: boolean;
  /** Resolves to false as soon as an attempt to connect has failed, or time is up. */
  becomesUp(timeoutMs: number): Promise<boolean>;
  /** Why it did not become up, in one line for people. */
  noConnection(): Promise<string>;
  /** Calls under way end with what there was; a connection that is made anew takes the next. */
  renew(): void;
}
