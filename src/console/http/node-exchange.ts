import type { IncomingMessage, ServerResponse } from "node:http";
import { EventStream } from "./event-stream.ts";
import type { Exchange } from "./exchange.ts";
import { parsedJson, readJson } from "./read-json.ts";

/** `parsed` is used if the request has already been read, as an application's parser does. */
export function nodeExchange(
  request: IncomingMessage,
  response: ServerResponse,
  parsed?: unknown,
): Exchange {
  const { method, headers, url = "" } = request;
  return {
    method,
    headers,
    query: url.replace(/^[^?]*/, ""),
    // Keep the stream open so that a client that sends too much still receives the error.
    readFields: async () =>
      request.readableEnded
        ? parsedJson(parsed)
        : await readJson(request.iterator({ destroyOnReturn: false })),
    send(reply) {
      if (response.headersSent || response.destroyed) return void response.destroy();
      // Close the connection instead of reading the rest of a rejected body.
      if (reply.status >= 400 && !request.complete && request.httpVersionMajor < 2) {
        response.setHeader("connection", "close");
      }
      response.writeHead(reply.status, reply.headers);
      response.end(method === "HEAD" ? undefined : reply.body);
    },
    events: { isGone: () => request.socket.destroyed, open: () => new EventStream(response) },
  };
}
