import {
  type BugListener,
  type HttpCall,
  isAnswer,
  type ServedService,
  type ServeHttp,
  type ServeUnary,
  StatusError,
  UNCHECKED_BYTES_MAX,
  type UnaryRequest,
} from "@d-engine/node";
import type { DescMethod } from "@d-engine/proto";
import { pathOf } from "@d-engine/rpc";
import type { Page } from "../pages/page.js";
import { httpStatusOf, jsonError } from "./json-errors.js";
import { type InTurns, jsonInParts } from "./json-parts.js";
import { readJsonRequests } from "./json-requests.js";
import { JsonStream } from "./json-stream.js";
import { routeOf } from "./routes.js";

export interface GatewaySetup {
  readonly services: readonly ServedService[];
  readonly pages: Readonly<Record<string, Page>>;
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
  return (call) => {
    serve(setup, call)
      .catch((error: unknown) => {
        if (!isAnswer(error)) setup.onBug(error, call.path);
        const told = jsonError(error);
        call.answer(httpStatusOf(told), "application/json", JSON.stringify(told));
      })
      .catch((error: unknown) => {
        call.drop();
        setup.onBug(error, call.path);
      });
  };
}

async function serve(setup: GatewaySetup, call: HttpCall): Promise<void> {
  const { services, pages } = setup;
  const page = Object.hasOwn(pages, call.path) ? pages[call.path] : undefined;
  if (page !== undefined) return await answerPage(call, page);
  const method = routeOf(call.path);
  if (method === undefined) return call.answer(404, "text/plain; charset=utf-8", "Not Found\n");
  if (call.method !== "POST") throw notPost;
  const served = services.find(({ service }) => service.typeName === method.parent.typeName);
  const unary = served?.unary?.[method.name];
  if (unary !== undefined) return await answerOnce(setup, call, method, unary);
  const serveStream = served?.streams?.[method.name];
  if (serveStream === undefined) throw notPost;
  const stream = new JsonStream(call, method, setup);
  stream.begin(serveStream);
  await stream.feed(requestsOf(setup, call, method, uncheckedStreamBytesMax));
}

const base64Growth = 4 / 3;
const notPost = new StatusError("UNIMPLEMENTED", "Method Not Allowed");

/**
 * Size limit for an unauthenticated stream request, since etcd authorizes each watch rather than
 * the whole stream. It is large enough for a watch on long keys.
 */
const uncheckedStreamBytesMax = 16 * UNCHECKED_BYTES_MAX;

async function answerPage(call: HttpCall, page: Page): Promise<void> {
  if (call.method !== "GET") return call.answer(405, "text/plain", "Method Not Allowed\n");
  const { status, contentType, body } = await page(new URLSearchParams(call.query));
  call.answer(status, contentType, body);
}

async function answerOnce(
  setup: GatewaySetup,
  call: HttpCall,
  method: DescMethod,
  serveUnary: ServeUnary,
): Promise<void> {
  const { caller, authority, headers, signal } = call;
  const path = pathOf(method);
  const greet = (): void => undefined;
  const [request = new Uint8Array(0)] = await requestsOf(setup, call, method, UNCHECKED_BYTES_MAX);
  const reserve = (bytes: number): void => call.reserve(Math.ceil(bytes * base64Growth));
  const asked = { path, caller, authority, headers, greet, reserve, signal, timeoutMs: undefined };
  const { body } = await serveUnary(request, asked);
  reserve(body.length);
  call.answer(200, "application/json", await setup.inTurns(jsonInParts(method.output, body)));
}

/** Converts a request body to protobuf. Bodies over `uncheckedBytesMax` require a login. */
async function requestsOf(
  setup: GatewaySetup,
  { body, caller, signal }: HttpCall,
  method: DescMethod,
  uncheckedBytesMax: number,
): Promise<Uint8Array[]> {
  if (body.length > uncheckedBytesMax) {
    await setup.checkCaller(method, { caller, signal, timeoutMs: undefined });
  }
  return await setup.inTurns(readJsonRequests(method.input, body));
}
