import { H2_CODE } from "../../../../wire/rpc/http2/frame-types.ts";
import type { Http2Stream, StreamListener } from "../../../../wire/rpc/http2/http2-stream.ts";
import { GRPC_ONLY } from "../../../../wire/rpc/server/preface.ts";
import type { RequestHeaders } from "../../../../wire/rpc/server/request-headers.ts";
import type { ServeHttp } from "../../../node/streams/http-call.ts";
import { type CallConnection, HttpExchange, type HttpSetup, PLAIN_TEXT } from "../http-exchange.ts";

/** Responds to non-gRPC requests on a port that has no JSON gateway. */
export const serveNoPages: ServeHttp = (call) => call.answer(404, PLAIN_TEXT, GRPC_ONLY);

/** Responds to a non-gRPC request for the path of a gRPC method. */
export const serveNotGrpc: ServeHttp = (call) => {
  const status = call.method === "POST" ? 415 : 405;
  call.answer(status, PLAIN_TEXT, "A gRPC call is a POST with content-type application/grpc.\n");
};

/** Serves a request that is not gRPC on an HTTP/2 stream, or refuses it with `noMemory`. */
export function openPlainRequest(
  stream: Http2Stream,
  headers: RequestHeaders,
  setup: HttpSetup,
  connection: CallConnection,
  noMemory: Error | undefined,
): StreamListener {
  const { method, path: target, authority } = headers;
  const exchange = new HttpExchange(
    setup,
    connection,
    { method, target, authority, headers },
    {
      head: (status, fields) => {
        // The client may keep its side open for as long as the response is streamed.
        if (!fields.has("content-length")) stream.mustComplete = false;
        stream.sendHeaders([[":status", String(status)], ...fields]);
      },
      body: (part, taken, isLast) => {
        // An empty part must not wait for flow-control credit.
        if (isLast && part.length === 0) stream.end();
        else stream.sendBody(part, taken, isLast);
      },
      drop: () => stream.reset(H2_CODE.cancel),
    },
  );
  stream.onOver = () => exchange.closed();
  if (headers.isTooLarge) exchange.refuse(431, "the headers are larger than header_bytes_max");
  else if (noMemory !== undefined) exchange.refuse(429, noMemory.message);
  else exchange.opened();
  return {
    received: (part, isLast) => {
      stream.read(part.length);
      exchange.received(part, isLast);
    },
    // Non-gRPC requests have no deadline, and `onOver` handles their end.
    expired: () => undefined,
    broken: () => undefined,
  };
}
