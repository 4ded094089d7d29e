import { HttpExchange, type HttpSetup } from "../http-exchange.js";
import type { RequestMemory } from "../request-memory.js";
import type { Http1ConnectionSetup } from "./http1-connection.js";

const empty = Buffer.alloc(0);

/** Turns the requests of `node:http` into calls for `setup.serve`. */
export function http1Calls(
  setup: HttpSetup,
  memory: RequestMemory,
): Http1ConnectionSetup["handle"] {
  return (request, response, connection) => {
    const { url: target = "/", method = "" } = request;
    const headers = { get: (name: string) => valuesOf(request.rawHeaders, name) };
    const exchange = new HttpExchange(
      setup,
      // A connection serves one request at a time.
      { name: connection.name, requests: memory.account(), lingering: 0, reservedBytes: 0 },
      { method, target, authority: request.headers.host ?? "", headers },
      {
        head: (status, contentType, contentLength) => {
          const length = contentLength === undefined ? {} : { "content-length": contentLength };
          response.writeHead(status, { "content-type": contentType, ...length });
        },
        body: (part, taken, isLast) => {
          if (isLast) response.end(part);
          else response.write(part, () => connection.guard(() => taken?.()));
        },
        drop: () => connection.destroy(),
      },
    );
    request.on("data", (part: Buffer) => connection.guard(() => exchange.received(part, false)));
    request.on("end", () => connection.guard(() => exchange.received(empty, true)));
    response.once("close", () => connection.guard(() => exchange.closed()));
  };
}

/** Avoids `headersDistinct`, which throws on a `constructor` header in some Node.js versions. */
function valuesOf(rawHeaders: readonly string[], name: string): readonly string[] {
  return rawHeaders.filter((_, at) => at % 2 === 1 && rawHeaders[at - 1]!.toLowerCase() === name);
}
