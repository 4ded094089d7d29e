import { type CancelSignal, isEngineError, type LeaderHint } from "@d-engine/core";
import type { DescService } from "@d-engine/proto";
import type { CallHeaders, CallStatus, ReceivedHeaders } from "@d-engine/rpc";
import type { Caller } from "../kv-node/caller.js";

/** What is known of a call before its first message. */
export interface ServedRequest {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** Who makes the call. */
  readonly caller: Caller;
  /** `host:port` under which the caller reached this node; empty when it did not say. */
  readonly authority: string;
  readonly headers: ReceivedHeaders;
  /** Tells the caller that its call was taken up, and with `headers` by whom. Before any answer. */
  greet(headers?: CallHeaders): void;
}

/** A call with one request and one answer. */
export interface UnaryRequest extends ServedRequest {
  /** Aborts when the caller cancels, hangs up, or its deadline passes. */
  readonly signal: AbortSignal;
  /** The same at a fraction of the cost, where the carrier has it: making an `AbortSignal` takes as long as a read. */
  readonly cancellation?: CancelSignal;
  /** Milliseconds until the caller's deadline; `undefined` when it set none. */
  readonly timeoutMs: number | undefined;
  /**
   * Counts a response of about this size against `unsentBytesMax` before it is encoded, so that a burst of large
   * reads is not encoded only to be refused.
   *
   * @throws EngineError `OUTCOME_UNKNOWN` if the caller has too much left to read
   */
  reserve?(bytes: number): void;
}

export interface Answer {
  readonly body: Uint8Array;
  /** Who should have been asked; sent as the trailer `x-raft-leader`. */
  readonly leader?: LeaderHint | undefined;
}

/**
 * Answers one call. An `EngineError` thrown becomes the status that `WIRE_ERRORS` names, a
 * `StatusError` its own; anything else is a bug of ours and becomes INTERNAL.
 */
export type ServeUnary = (request: Uint8Array, call: UnaryRequest) => Answer | Promise<Answer>;

/** A call in which messages go on, in one direction or in both: the node's end of it. */
export interface ServedCall extends ServedRequest {
  /** Tells connections apart. */
  readonly connection: string;
  /** Sends a message, in order; nothing after the end. `taken`: the connection has room for more. */
  send(message: Uint8Array, taken?: () => void): void;
  /**
   * Sends one message that lies in pieces, where the carrier can do so without a copy. They must not
   * change, and other calls may send them at the same time: see `sendPieces`.
   */
  sendPieces?(pieces: readonly Uint8Array[], taken?: () => void): void;
  /**
   * Says that messages need not wait for others until the end of the turn, where the carrier would let them:
   * whoever serves the call gathers them itself, and the caller waits for each.
   */
  hurry?(): void;
  /**
   * Says that nothing of a message is kept once `received` has returned. The carrier may then use the
   * memory again: V8 collects the whole heap for every few megabytes of new buffers.
   */
  lend?(): void;
  /** While paused nothing more is received; what comes meanwhile stays with the caller. */
  setPaused(paused: boolean): void;
  /** Ends the call behind what was sent: well, or as an error thrown by `ServeUnary`. Idempotent. */
  end(error?: unknown): void;
  /** Runs what an event brings, in a turn of somebody else; an error of it ends the call. */
  during(work: () => void): void;
  /** Ends the call now, and drops what is not sent yet: of a caller that does not read. */
  drop(): void;
}

/** What serves a call. An error thrown by it ends the call. */
export interface ServedStream {
  received(message: Uint8Array): void;
  /** The caller has sent its last message. */
  inputEnded(): void;
  /** The call is over, whoever ended it. Called once, and last. */
  closed(): void;
  /** The node is about to stop: finishes what it has taken in. Without it the call is ended at once. */
  drain?(): void;
}

/** Takes up one call. */
export type ServeStream = (call: ServedCall) => ServedStream;

/** What a node answers of one service of the contract; other methods are UNIMPLEMENTED. */
export interface ServedService {
  readonly service: DescService;
  /** Whether its trailers have a number for every code, as on our own services (rule R20). */
  readonly ownCodes?: boolean;
  /** By the methods' names in the contract. */
  readonly unary?: Readonly<Record<string, ServeUnary>>;
  readonly streams?: Readonly<Record<string, ServeStream>>;
}

/** A status that no error code of the engine stands for. */
export class StatusError extends Error {
  override readonly name = "StatusError";
  readonly status: CallStatus;
  /** Go with it, as trailers. */
  readonly headers: CallHeaders;

  constructor(status: CallStatus, message: string, headers: CallHeaders = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}

/** Whether the error is an answer, and not a bug of ours. */
export function isAnswer(error: unknown): boolean {
  return isEngineError(error) || error instanceof StatusError;
}

/** Told of errors that are bugs of ours, before the caller gets INTERNAL. */
export type BugListener = (error: unknown, path: string) => void;
