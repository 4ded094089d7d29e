import { inspect } from "node:util";
import { EngineError } from "../base/errors.ts";
import type { Logger } from "../base/ports/logger.ts";
import { checkOptionNames } from "../base/unknown-option.ts";
import { logWarning } from "../client/api/log-warning.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import { MountedConsole } from "../console/mounted/mounted-console.ts";
import { guardedLogger } from "../member/server/observability/guarded-hooks.ts";
import type { Engine } from "./engine.ts";
import { lazyStoreOf } from "./mounted-stores.ts";

/** A request of `node:http`, `node:http2`, Express or Fastify. */
export interface ConsoleRequest {
  readonly url?: string | undefined;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

/** A response of `node:http`, `node:http2` or Express, or Fastify's reply. */
export interface ConsoleResponse {
  statusCode: number;
}

/** Serves the console. For any other path, it calls `next` or else responds with 404. */
export type ConsoleHandler<Request = ConsoleRequest> = (
  request: Request,
  response: ConsoleResponse,
  next?: () => void,
) => void;

/** Options for `consoleHandler` and `consoleFetchHandler`. */
export interface ConsoleHandlerOptions<Request = ConsoleRequest> {
  /**
   * The console's path as your server receives it, such as `/admin/jobs`. Not needed with Express's
   * `use` or a Fastify route that ends in `*`. `consoleFetchHandler` looks for it in `request.url`.
   * @defaultValue where the handler is mounted, or else `/`
   */
  readonly basePath?: string | undefined;
  /**
   * Whether to refuse all changes. A function decides for each request, and gets the request object
   * that the handler got. Only `false` allows changes: if the function throws or returns anything
   * else, the request is read-only.
   * @defaultValue false
   */
  readonly readOnly?: boolean | ((request: Request) => boolean | Promise<boolean>) | undefined;
  /**
   * The origins in the browser's address bar, such as `http://ops.internal:8080`. Needed only for
   * plain HTTP behind a proxy that changes the `Host` header.
   * @defaultValue only the origin that `Host` names
   */
  readonly origins?: readonly string[] | undefined;
  /**
   * Receives the errors of `readOnly` and of the console itself.
   * @defaultValue emits process warnings
   */
  readonly logger?: Logger | undefined;
}

/**
 * Returns a request handler that serves the web console from your own Express, Fastify, `node:http`
 * or `node:http2` server. **It has no login, so put yours in front of it.** With an engine, it can
 * read and change the whole store. With a client from `connect`, it has that user's permissions.
 *
 * It refuses calls from other sites, whatever CORS headers your application sends. It needs no
 * closing: open pages are disconnected when the server, the engine or the client closes.
 *
 * `source` may be a promise. A request waits up to 30 seconds for it, and otherwise gets status 500.
 *
 * @example
 * app.use("/admin/jobs", requireLogin, consoleHandler(engine)); // Express
 * fastify.all("/admin/jobs*", { onRequest: requireLogin }, consoleHandler(engine));
 * @throws EngineError `INVALID_REQUEST` if `source` or an option is invalid, or an option is unknown
 */
export function consoleHandler<Request extends ConsoleRequest = ConsoleRequest>(
  source: Engine | RemoteClient | PromiseLike<Engine | RemoteClient>,
  options: ConsoleHandlerOptions<Request> = {},
): ConsoleHandler<Request> {
  const mounted = mount("consoleHandler", source, options);
  return (request, response, next) => mounted.handle(request, response, next);
}

/**
 * Returns a function that serves the web console wherever a web `Request` becomes a `Response`, as in
 * Next.js, SvelteKit and Hono. Send it the GET and POST requests for `basePath` and all paths below.
 * **It has no login, so put yours in front of it.** It has the permissions, options and protections
 * of {@link consoleHandler}, and responds to other paths with 404.
 *
 * It does nothing until its first request and needs no closing, so you can create one per request.
 * It keeps no response open, so an open page does not delay your server's shutdown.
 *
 * @example
 * const handler = consoleFetchHandler(engine, { basePath: "/admin/jobs" });
 * export { handler as GET, handler as POST }; // Next.js: app/admin/jobs/[[...path]]/route.ts
 * @throws EngineError `INVALID_REQUEST` if `source` or an option is invalid, or an option is unknown.
 *   The handler rejects with this code if its argument is not a `Request`.
 */
export function consoleFetchHandler<Given extends Request = Request>(
  source: Engine | RemoteClient | PromiseLike<Engine | RemoteClient>,
  options: ConsoleHandlerOptions<Given> = {},
): (request: Given) => Promise<Response> {
  const mounted = mount("consoleFetchHandler", source, options);
  return async (request) => {
    // Frameworks have `Request` classes of their own, so `instanceof` would refuse too much.
    if (typeof request?.headers?.get === "function") return await mounted.respond(request);
    const message =
      "consoleFetchHandler: pass the handler a web Request, such as event.request or c.req.raw; " +
      "for a request of node:http, use consoleHandler";
    throw new EngineError("INVALID_REQUEST", message);
  };
}

function mount<Request extends object>(
  call: string,
  source: Engine | RemoteClient | PromiseLike<Engine | RemoteClient>,
  options: ConsoleHandlerOptions<Request>,
): MountedConsole<Request> {
  return new MountedConsole({ ...settingsOf(call, options), store: lazyStoreOf(call, source) });
}

function settingsOf<Request>(call: string, options: ConsoleHandlerOptions<Request>) {
  const invalid = (message: string) => new EngineError("INVALID_REQUEST", `${call}: ${message}`);
  if (typeof options !== "object" || options === null) throw invalid("options must be an object");
  const { basePath, readOnly = false, origins = [], logger } = options;
  checkOptionNames(call, options, ["basePath", "readOnly", "origins", "logger"]);
  if (basePath !== undefined && !(typeof basePath === "string" && pathPattern.test(basePath))) {
    throw invalid(`basePath must be a URL path such as "/admin/jobs", got ${inspect(basePath)}`);
  }
  if (typeof readOnly !== "boolean" && typeof readOnly !== "function") {
    throw invalid(`readOnly must be true, false or a function, got ${inspect(readOnly)}`);
  }
  if (!Array.isArray(origins) || !origins.every(isOrigin)) {
    throw invalid(`origins must be like ["http://ops.internal:8080"], got ${inspect(origins)}`);
  }
  if (logger !== undefined && typeof logger?.error !== "function") {
    throw invalid("logger must have the methods of a Logger");
  }
  return {
    basePath: basePath?.replace(/\/$/, ""),
    readOnly: typeof readOnly === "function" ? readOnly : () => readOnly,
    origins: new Set<string>(origins),
    logger: logger === undefined ? warnings : guardedLogger(logger),
  };
}

const pathPattern = /^(?:\/[\w.~%@!$&'()+,;=:-]+)*\/?$/;

function isOrigin(text: unknown): boolean {
  return typeof text === "string" && URL.canParse(text) && new URL(text).origin === text;
}

const warnings: Pick<Logger, "error"> = {
  error: (message, fields) =>
    logWarning(message, { code: "D_ENGINE_CONSOLE", error: fields?.error }),
};
