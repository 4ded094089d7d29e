import { isEngineError, type LeaderHint } from "../../../base/errors.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { DescService } from "../../../wire/proto/index.ts";
import type { CallStatus } from "../../../wire/rpc/call-status.ts";
import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { Caller } from "../kv-node/caller.ts";

/** The metadata of a call, available before its first message. */
export interface ServedRequest {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly caller: Caller;
  /** The `host:port` that the caller used to reach this node, or empty if it sent none. */
  readonly authority: string;
  readonly headers: ReceivedHeaders;
  /** Sends the response headers. Must be called before any response message. */
  greet(headers?: CallHeaders): void;
}

/** A call with one request and one response. */
export interface UnaryRequest extends ServedRequest {
  /** Aborts when the caller cancels or disconnects, or when its deadline passes. */
  readonly signal: AbortSignal;
  /** A cheap alternative to `signal`. Creating an `AbortSignal` takes as long as serving a read. */
  readonly cancellation?: CancelSignal;
  /** Time left until the caller's deadline, or `undefined` if there is none. */
  readonly timeoutMs: number | undefined;
  /**
   * Counts a response of about this size against `unsentBytesMax` before it is encoded, so that a burst of large
   * reads is not encoded only to be refused.
   *
   * @throws EngineError `OUTCOME_UNKNOWN` if the caller has too much unread data
   */
  reserve?(bytes: number): void;
}

export interface Answer {
  readonly body: Uint8Array;
  /** Continues `body`, if the message is too large to be built at once. */
  readonly rest?: AnswerRest | undefined;
  /** The leader to redirect to, sent in the `x-raft-leader` trailer. */
  readonly leader?: LeaderHint | undefined;
}

/** The remainder of a large response. It is encoded only as fast as the caller reads it. */
export interface AnswerRest {
  /** The total size of the pieces. */
  readonly bytes: number;
  readonly pieces: AsyncIterable<Uint8Array>;
}

/** A response with a `rest` counts as this many unread bytes, whatever its size. */
export const STREAMED_ANSWER_BYTES = 1024 * 1024;

/** Returns the whole message of a response. */
export async function wholeBody({ body, rest }: Answer): Promise<Uint8Array> {
  if (rest === undefined) return body;
  const whole = new Uint8Array(body.length + rest.bytes);
  whole.set(body);
  let at = body.length;
  for await (const piece of rest.pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

/**
 * Handles a unary call. A thrown `EngineError` maps to its status in `WIRE_ERRORS`, and a
 * `StatusError` to its own status. Any other error is a bug and maps to INTERNAL.
 */
export type ServeUnary = (request: Uint8Array, call: UnaryRequest) => Answer | Promise<Answer>;

/** The server side of a streaming call. */
export interface ServedCall extends ServedRequest {
  /** Identifies the connection. */
  readonly connection: string;
  /** Sends a message unless the call has ended. Calls `taken` when more can be sent. */
  send(message: Uint8Array, taken?: () => void): void;
  /**
   * Sends one message made of chunks, without copying them. The chunks must not change, because
   * other calls may share them. See `sendPieces`.
   */
  sendPieces?(pieces: readonly Uint8Array[], taken?: () => void): void;
  /**
   * Asks the transport to send messages immediately instead of batching them per event-loop
   * iteration. For handlers that do their own batching.
   */
  hurry?(): void;
  /**
   * Declares that the handler will not retain a message after `received` returns, so that the
   * transport can reuse its buffer. V8 runs a full GC for every few megabytes of new buffers.
   */
  lend?(): void;
  /**
   * Lifts `requestBytesMax` for the rest of the call. Only for calls of admitted members, which may
   * have logged an entry under larger limits.
   */
  acceptAnySize?(): void;
  /** Compresses long messages from now on, if the caller has offered that. Send one at a time. */
  compress?(): void;
  /** Pauses or resumes receiving, which applies backpressure to the caller. */
  setPaused(paused: boolean): void;
  /** Ends the call after pending messages, mapping `error` as `ServeUnary` does. Idempotent. */
  end(error?: unknown): void;
  /** Runs `work` from an external callback. If it throws, the call ends with that error. */
  during(work: () => void): void;
  /** Aborts the call and discards unsent messages. For callers that have stopped reading. */
  drop(): void;
}

/** The handler of a streaming call. If a method throws, the call ends with that error. */
export interface ServedStream {
  received(message: Uint8Array): void;
  inputEnded(): void;
  /** Called exactly once when either side ends the call. No other method is called afterward. */
  closed(): void;
  /** Finishes accepted work before shutdown. Without this method, the call is ended immediately. */
  drain?(): void;
}

/** Creates the handler for a streaming call. */
export type ServeStream = (call: ServedCall) => ServedStream;

/** The handlers of one gRPC service. Methods without a handler fail with UNIMPLEMENTED. */
export interface ServedService {
  readonly service: DescService;
  /** Whether the service's trailers can carry every error code, as on our own services. */
  readonly ownCodes?: boolean;
  /** Handlers by protobuf method name. */
  readonly unary?: Readonly<Record<string, ServeUnary>>;
  readonly streams?: Readonly<Record<string, ServeStream>>;
}

/** A gRPC status that has no corresponding engine error code. */
export class StatusError extends Error {
  override readonly name = "StatusError";
  readonly status: CallStatus;
  /** Sent as trailers with the status. */
  readonly headers: CallHeaders;

  constructor(status: CallStatus, message: string, headers: CallHeaders = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}

/** Whether the error is an expected failure rather than a bug. */
export function isAnswer(error: unknown): boolean {
  return isEngineError(error) || error instanceof StatusError;
}

/** Called with an unexpected error before the caller receives INTERNAL. */
export type BugListener = (error: unknown, path: string) => void;
