import type { ServedRequest } from "./served-call.js";

/** A plain HTTP/1.1 or HTTP/2 request. Its response is sent whole, or piece by piece. */
export interface HttpCall extends Omit<ServedRequest, "greet"> {
  readonly method: string;
  /** Tells connections apart. */
  readonly connection: string;
  /** What stands behind the `?`, without it. */
  readonly query: string;
  readonly body: Uint8Array;
  /** Aborts when the caller has gone. */
  readonly signal: AbortSignal;
  /**
   * Counts a response of about this size against `unsentBytesMax`, before it is built. Only the first
   * call counts.
   *
   * @throws EngineError `OUTCOME_UNKNOWN` if the caller has gone, or has too much left to read
   */
  reserve(bytes: number): void;
  answer(status: number, contentType: string, body: string | Uint8Array): void;
  /** Sends a part of an answer that goes on; `taken`: the connection has room for more. */
  write(contentType: string, part: string, taken?: () => void): void;
  /** Ends an answer that went on. */
  end(): void;
  /** Aborts the response of a caller that does not read. */
  drop(): void;
}

/** Serves plain HTTP. An exception closes the connection. */
export type ServeHttp = (call: HttpCall) => void;
