import type { Exchange } from "./exchange.ts";
import { readJson } from "./read-json.ts";
import { HttpRefusal } from "./refusal.ts";

/**
 * Adapts a web `Request`, which does not reveal whether its server is closing. `server.close()`
 * waits for open responses, and for connections that a page keeps reusing. So there are no event
 * streams here, and each response closes its connection.
 */
export function webExchange(request: Request, respond: (response: Response) => void): Exchange {
  const { method } = request;
  // The URL's host is never used: frameworks invent it, or take it from `X-Forwarded-Host`.
  const headers = Object.fromEntries(request.headers);
  // HTTP/2 has no `Host` header, and forbids `Connection`.
  const closing = headers.host === undefined ? {} : { connection: "close" };
  return {
    method,
    headers,
    query: new URL(request.url).search,
    readFields: async () => await readJson(bodyOf(request)),
    send({ status, headers, body }) {
      const init = { status, headers: { ...headers, ...closing } };
      respond(new Response(method === "HEAD" ? null : body, init));
    },
    events: undefined,
  };
}

function bodyOf(request: Request): AsyncIterable<Uint8Array> | readonly Uint8Array[] {
  if (request.bodyUsed || request.body?.locked) {
    throw new HttpRefusal(500, "the application has read the request body; let it read a clone");
  }
  // Canceling may destroy the connection, and a client that sends too much would miss the error.
  return request.body?.values({ preventCancel: true }) ?? [];
}
