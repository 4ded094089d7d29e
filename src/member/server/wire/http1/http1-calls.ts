import type { ServerResponse } from "node:http";
import { HttpExchange, type HttpResponder, type HttpSetup, pathIn } from "../http-exchange.ts";
import type { RequestMemory } from "../request-memory.ts";
import type { Http1Connection, Http1ConnectionSetup } from "./http1-connection.ts";
import { asksForWebSocket, handshakeProblem, WebSocketResponder } from "./web-socket.ts";

const empty = Buffer.alloc(0);

/** Turns the requests of `node:http` into calls for `setup.serve`. */
export function http1Calls(
  setup: HttpSetup,
  memory: RequestMemory,
): Http1ConnectionSetup["handle"] {
  return (request, response, connection) => {
    const { url: target = "/", method = "" } = request;
    const headers = { get: (name: string) => valuesOf(request.rawHeaders, name) };
    const head = { method, target, authority: request.headers.host ?? "", headers };
    // A connection serves one request at a time.
    const { name } = connection;
    const calls = { name, requests: memory.account(), lingering: 0, reservedBytes: 0 };
    const isUpgrade =
      asksForWebSocket(request.headers) &&
      setup.serve.acceptsWebSocket?.(pathIn(target), headers) === true;
    const problem = isUpgrade ? handshakeProblem(method, request.headers) : undefined;
    if (isUpgrade && problem === undefined) {
      const socket = new WebSocketResponder(connection, request.headers);
      const post = { ...head, method: "POST", headers: socket.withToken(headers) };
      const exchange = new HttpExchange(setup, calls, post, socket);
      response.once("close", () => connection.guard(() => exchange.closed()));
      socket.open(exchange);
      return exchange.serveNow();
    }
    const exchange = new HttpExchange(setup, calls, head, responderOf(response, connection));
    request.on("data", (part: Buffer) => connection.guard(() => exchange.received(part, false)));
    request.on("end", () => connection.guard(() => exchange.received(empty, true)));
    response.once("close", () => connection.guard(() => exchange.closed()));
    if (problem === undefined) exchange.opened();
    else exchange.refuse(400, problem);
  };
}

function responderOf(response: ServerResponse, connection: Http1Connection): HttpResponder {
  return {
    head: (status, headers) => void response.writeHead(status, Object.fromEntries(headers)),
    body: (part, taken, isLast) => {
      if (isLast) response.end(part);
      else response.write(part, () => connection.guard(() => taken?.()));
    },
    drop: () => connection.destroy(),
  };
}

/** Avoids `headersDistinct`, which throws on a `constructor` header in some Node.js versions. */
function valuesOf(rawHeaders: readonly string[], name: string): readonly string[] {
  return rawHeaders.filter((_, at) => at % 2 === 1 && rawHeaders[at - 1]!.toLowerCase() === name);
}
