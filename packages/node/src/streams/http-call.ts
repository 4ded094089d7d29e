import type { ServedRequest } from "./served-call.js";

/** A non-gRPC request over HTTP/1.1 or HTTP/2. Its response is either sent whole or streamed. */
export interface HttpCall extends Omit<ServedRequest, "greet"> {
  readonly method: string;
  /** Identifies the connection. */
  readonly connection: string;
  /** The query string, without the leading `?`. */
  readonly query: string;
  readonly body: Uint8Array;
  /** Aborts when the caller disconnects. */
  readonly signal: AbortSignal;
  /**
   * Counts a response of about this size against `unsentBytesMax` before it is built. Only the
   * first call has an effect.
   *
   * @throws EngineError `OUTCOME_UNKNOWN` if the caller has disconnected or has too much unread
   *   data
   */
  reserve(bytes: number): void;
  answer(status: number, contentType: string, body: string | Uint8Array): void;
  /** Sends a chunk of a streaming response. Calls `taken` when the connection can accept more. */
  write(contentType: string, part: string, taken?: () => void): void;
  /** Ends a streaming response. */
  end(): void;
  /** Aborts the response to a caller that has stopped reading. */
  drop(): void;
}

/** Serves non-gRPC HTTP requests. An exception closes the connection. */
export type ServeHttp = (call: HttpCall) => void;
