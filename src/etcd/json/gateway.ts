import { UNCHECKED_BYTES_MAX } from "../../member/node/streams/caller-first.ts";
import type { HttpCall, HttpInput, ServeHttp } from "../../member/node/streams/http-call.ts";
import {
  type BugListener,
  isAnswer,
  type ServedService,
  type ServeUnary,
  STREAMED_ANSWER_BYTES,
  StatusError,
  type UnaryRequest,
} from "../../member/node/streams/served-call.ts";
import type { DescMethod } from "../../wire/proto/index.ts";
import { pathOf } from "../../wire/rpc/method-path.ts";
import type { Page } from "../pages/page.ts";
import { addCorsHeaders, isOriginAllowed } from "./cors.ts";
import { httpStatusOf, jsonError } from "./json-errors.ts";
import { jsonMessages } from "./json-messages.ts";
import { type InTurns, jsonInParts, streamedJson } from "./json-parts.ts";
import { readJsonRequest } from "./json-requests.ts";
import { JsonStream } from "./json-stream.ts";
import { InvalidJson } from "./json-tokens.ts";
import { canonicalPath, isGatewayPath, isUnimplemented, routeOf } from "./routes.ts";
import { sendStreamed } from "./send-streamed.ts";

export interface GatewaySetup {
  readonly services: readonly ServedService[];
  readonly pages: Readonly<Record<string, Page>>;
  /** The origins of the web pages that may use the gateway. `*` stands for all. */
  readonly corsOrigins: readonly string[];
  readonly inTurns: InTurns;
  readonly onBug: BugListener;
  /** Rejects with etcd's error if the method requires a login and the caller has none. */
  checkCaller(
    method: DescMethod,
    call: Pick<UnaryRequest, "caller" | "signal" | "timeoutMs">,
  ): Promise<void>;
}

/** Serves the etcd API over HTTP in protobuf's JSON mapping, for clients without gRPC. */
export function jsonGateway(setup: GatewaySetup): ServeHttp {
  const serveCall = (call: HttpCall): void => {
    serve(setup, call)
      .catch((error: unknown) => {
        if (!isAnswer(error)) setup.onBug(error, call.path);
        const told = jsonError(error);
        const status = httpStatusOf(told);
        if (status === 401)
          call.setHeader("www-authenticate", told.message.replace(/[^ -~]/g, "?"));
        call.answer(status, "application/json", JSON.stringify(told));
      })
      .catch((error: unknown) => {
        call.drop();
        setup.onBug(error, call.path);
      });
  };
  return Object.assign(serveCall, {
    streamsBody: (path: string) => routeOf(path)?.methodKind === "bidi_streaming",
    // Browsers do not apply CORS to WebSockets, so the server must check the origin.
    acceptsWebSocket: (path: string, headers: HttpCall["headers"]) =>
      isGatewayPath(path) && isOriginAllowed(headers, setup.corsOrigins),
  });
}

async function serve(setup: GatewaySetup, call: HttpCall): Promise<void> {
  const { pages } = setup;
  const { path, query } = call;
  addCorsHeaders(call, setup.corsOrigins);
  if (call.method === "OPTIONS") return call.answer(200, plainText, "");
  const page = Object.hasOwn(pages, path) ? pages[path] : undefined;
  if (page !== undefined) return await answerPage(call, page);
  const method = routeOf(path);
  if (method !== undefined) return await serveMethod(setup, call, method);
  const canonical = canonicalPath(path);
  // Browsers read a backslash as a slash, so a redirect with one could lead to another host.
  if (canonical !== path && !path.includes("\\")) {
    call.setHeader("location", query === "" ? canonical : `${canonical}?${query}`);
    return call.answer(307, plainText, "");
  }
  if (isUnimplemented(path)) throw unimplemented(path);
  if (isGatewayPath(path)) throw new StatusError("NOT_FOUND", "Not Found");
  call.answer(404, plainText, "404 page not found\n");
}

async function serveMethod(setup: GatewaySetup, call: HttpCall, method: DescMethod): Promise<void> {
  if (call.method !== "POST") throw new StatusError("UNIMPLEMENTED", "Method Not Allowed");
  const served = setup.services.find(({ service }) => service.typeName === method.parent.typeName);
  const unary = served?.unary?.[method.name];
  if (unary !== undefined) return await answerOnce(setup, call, method, unary);
  const serveStream = served?.streams?.[method.name];
  if (serveStream === undefined) throw unimplemented(call.path);
  const requests =
    method.methodKind === "bidi_streaming"
      ? requestsOf(setup, call, method)
      : [await onlyRequestOf(setup, call, method)];
  const stream = new JsonStream(call, method, setup);
  stream.begin(serveStream);
  await stream.feed(requests);
}

function unimplemented(path: string): StatusError {
  return new StatusError("UNIMPLEMENTED", `this node has no method ${path}`);
}

const plainText = "text/plain; charset=utf-8";
const base64Growth = 4 / 3;

/**
 * Size limit for an unauthenticated stream request, since etcd authorizes each watch rather than
 * the whole stream. It is large enough for a watch on long keys.
 */
const uncheckedStreamBytesMax = 16 * UNCHECKED_BYTES_MAX;

async function answerPage(call: HttpCall, page: Page): Promise<void> {
  // etcd serves its metrics for any method.
  if (call.method !== "GET" && call.path !== "/metrics") {
    call.setHeader("allow", "GET");
    return call.answer(405, plainText, "Method Not Allowed\n");
  }
  const { status, contentType, body } = await page(new URLSearchParams(call.query));
  call.answer(status, contentType, body);
}

async function answerOnce(
  setup: GatewaySetup,
  call: HttpCall,
  method: DescMethod,
  serveUnary: ServeUnary,
): Promise<void> {
  const { caller, authority, headers, signal, timeoutMs } = call;
  const path = pathOf(method);
  const greet = (): void => undefined;
  const request = await onlyRequestOf(setup, call, method);
  const reserve = (bytes: number): void => call.reserve(Math.ceil(bytes * base64Growth));
  const asked = { path, caller, authority, headers, greet, reserve, signal, timeoutMs };
  const { body, rest } = await serveUnary(request, asked);
  reserve(rest === undefined ? body.length : STREAMED_ANSWER_BYTES);
  if (rest !== undefined) {
    return await sendStreamed(setup, call, streamedJson(method.output, body, rest));
  }
  call.answer(200, "application/json", await setup.inTurns(jsonInParts(method.output, body)));
}

/** Reads the request of a method that takes one. */
async function onlyRequestOf(
  setup: GatewaySetup,
  call: HttpCall,
  method: DescMethod,
): Promise<Uint8Array> {
  const { input } = call;
  const body = input === undefined ? call.body : (await jsonMessages(input).next()).value;
  // A WebSocket that closes before its first message has not made a request.
  if (body === undefined) throw new StatusError("CANCELLED", "the caller sent no request");
  return await convert(setup, call, method, body, UNCHECKED_BYTES_MAX);
}

/**
 * Reads the requests of a stream while they arrive. An invalid first request fails the call. A later
 * one only ends the input, as in etcd, so that the watches before it continue.
 */
async function* requestsOf(
  setup: GatewaySetup,
  call: HttpCall,
  method: DescMethod,
): AsyncGenerator<Uint8Array, void> {
  let isFirst = true;
  for await (const json of jsonMessages(call.input ?? inputOf(call.body))) {
    try {
      yield await convert(setup, call, method, json, uncheckedStreamBytesMax);
    } catch (error) {
      if (isFirst || !(error instanceof InvalidJson)) throw error;
      return;
    }
    isFirst = false;
  }
}

function inputOf(body: Uint8Array): HttpInput {
  const chunks = [body];
  return { read: async () => chunks.pop(), release: () => undefined };
}

/** Converts a request to protobuf. One of more than `uncheckedBytesMax` requires a login. */
async function convert(
  setup: GatewaySetup,
  { caller, signal, timeoutMs }: HttpCall,
  method: DescMethod,
  body: Uint8Array,
  uncheckedBytesMax: number,
): Promise<Uint8Array> {
  if (body.length > uncheckedBytesMax) {
    await setup.checkCaller(method, { caller, signal, timeoutMs });
  }
  return await setup.inTurns(readJsonRequest(method.input, body));
}
