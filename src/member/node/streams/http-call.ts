import type { ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { ServedRequest } from "./served-call.ts";

/** A request body that may still be arriving. */
export interface HttpInput {
  /** Resolves to the next bytes, or to `undefined` once the body or the call has ended. */
  read(): Promise<Uint8Array | undefined>;
  /** Stops counting bytes that were read against `requestBytesMax`. */
  release(bytes: number): void;
}

/** A non-gRPC request over HTTP/1.1 or HTTP/2. Its response is either sent whole or streamed. */
export interface HttpCall extends Omit<ServedRequest, "greet"> {
  readonly method: string;
  /** Identifies the connection. */
  readonly connection: string;
  /** The query string, without the leading `?`. */
  readonly query: string;
  /** The whole body, or nothing if `input` is set. */
  readonly body: Uint8Array;
  /** The body of a request that is served while it arrives. See `ServeHttp.streamsBody`. */
  readonly input?: HttpInput | undefined;
  /** The value of the `grpc-timeout` header, in milliseconds. */
  readonly timeoutMs?: number | undefined;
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
  /** Adds a header to a response that has not begun. */
  setHeader(name: string, value: string): void;
  answer(status: number, contentType: string, body: string | Uint8Array): void;
  /** Sends a chunk of a streaming response. Calls `taken` when the connection can accept more. */
  write(contentType: string, part: string, taken?: () => void): void;
  /** Ends a streaming response. */
  end(): void;
  /** Aborts the response to a caller that has stopped reading. */
  drop(): void;
}

/** Serves non-gRPC HTTP requests. An exception closes the connection. */
export interface ServeHttp {
  (call: HttpCall): void;
  /** Whether to serve requests for this path as soon as their headers have arrived. */
  readonly streamsBody?: (path: string) => boolean;
  /** Whether to accept a WebSocket. It is served as a POST whose body is still arriving. */
  readonly acceptsWebSocket?: (path: string, headers: ReceivedHeaders) => boolean;
}
