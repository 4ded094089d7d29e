import { type IncomingMessage, type OutgoingHttpHeaders, request as plainRequest } from "node:http";
import { request as tlsRequest } from "node:https";
import type { Clock } from "../../../../base/ports/clock.ts";

/** An HTTP/1.1 request to a service outside the cluster. */
export interface OutgoingRequest {
  /** Gives the scheme, host and port. */
  readonly origin: URL;
  readonly method: string;
  /** The encoded path and query, which are sent unchanged. */
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body: Uint8Array | undefined;
  readonly signal: AbortSignal;
}

/** How long a request may take, including the body of its response. */
export interface RequestTimeouts {
  /** Without a byte in either direction. */
  readonly silenceMs: number;
  readonly totalMs: number;
}

/**
 * Sends a request and resolves when the headers of the response have arrived. The caller must read
 * or destroy the response. Redirects are not followed.
 *
 * Node's global agent keeps the connection for the next request for up to five seconds, without
 * keeping the process alive. It also applies any proxy that the application has set up.
 */
export function sendRequest(
  { origin, body, ...options }: OutgoingRequest,
  { silenceMs, totalMs }: RequestTimeouts,
  clock: Pick<Clock, "setTimer">,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const send = origin.protocol === "https:" ? tlsRequest : plainRequest;
    const request = send(origin, { ...options, timeout: silenceMs });
    let response: IncomingMessage | undefined;
    const fail = (why: string): void => void (response ?? request).destroy(new Error(why));
    const deadline = clock.setTimer(totalMs, () => fail(`not finished after ${totalMs} ms`));
    request.on("close", () => deadline.cancel());
    request.on("timeout", () => fail(`no response for ${silenceMs} ms`));
    request.on("error", reject);
    request.on("response", (arrived) => {
      response = arrived;
      // A server may refuse a request before it has read the body. Do not keep sending it.
      arrived.on("close", () => request.writableFinished || request.destroy());
      resolve(arrived);
    });
    request.end(body);
  });
}

/** Reads a response to its end. Rejects, and destroys it, if it exceeds `bytesMax`. */
export async function readText(source: AsyncIterable<Buffer>, bytesMax: number): Promise<string> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of source) {
    bytes += piece.length;
    if (bytes > bytesMax) throw new Error(`the response exceeds ${bytesMax} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString();
}
