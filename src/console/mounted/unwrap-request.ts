import type { IncomingMessage, ServerResponse } from "node:http";

/** The fields that Express and Fastify add to a request. */
interface FrameworkRequest {
  readonly raw?: IncomingMessage;
  readonly originalUrl?: string;
  readonly params?: { readonly "*"?: unknown };
  readonly body?: unknown;
}

interface FrameworkResponse {
  readonly raw?: ServerResponse;
  hijack?(): void;
}

/** A request and its response, whichever server they come from. */
export interface Unwrapped {
  /** HTTP/2's compatibility objects have all the members that the console uses. */
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** The body as the application's parser has left it, if it has one. */
  readonly body: unknown;
  /** The path below the mount point, such as `/api/keys`; `undefined` if it is outside. */
  readonly path: string | undefined;
}

/** Unwraps the arguments of a handler. Takes the response over from Fastify. */
export function unwrapRequest(
  given: FrameworkRequest,
  reply: FrameworkResponse,
  basePath: string | undefined,
): Unwrapped {
  reply.hijack?.();
  const isWrapped = reply.raw !== undefined;
  const request = (isWrapped ? given.raw : given) as IncomingMessage;
  const own = pathOf(request.url ?? "/");
  const whole = pathOf(given.originalUrl ?? request.url ?? "/");
  const path =
    basePath === undefined
      ? mountedPath(own, isWrapped ? (given.params?.["*"] ?? "") : undefined)
      : (below(basePath, whole) ?? below(basePath, own));
  return {
    request,
    response: reply.raw ?? (reply as ServerResponse),
    body: given.body,
    path,
  };
}

/** Express removes the mount point from the URL. Fastify passes the rest as a wildcard. */
function mountedPath(path: string, wildcard: unknown): string {
  return typeof wildcard === "string" ? `/${wildcard.replace(/^\//, "")}` : path;
}

/** Compares the path as it was sent, so that no other spelling gets around the application's login. */
export function below(basePath: string, path: string): string | undefined {
  if (path === basePath) return "/";
  return path.startsWith(`${basePath}/`) ? path.slice(basePath.length) : undefined;
}

function pathOf(url: string): string {
  return url.split("?", 1)[0]!;
}
