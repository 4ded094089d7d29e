import type { ServerResponse } from "node:http";
import type { ClusterAdmin } from "@d-engine/client";
import type { AbstractKvClient } from "@d-engine/client/internal";
import { EngineError, isEngineError } from "@d-engine/core";
import type { Logger } from "@d-engine/server";
import type { Call, StoreContext } from "../api/call.js";
import { type ClientContext, clientCallsOf } from "../api/client-calls.js";
import { readAssets } from "../assets.js";
import { sendBody } from "../http/answer.js";
import { checkOrigin } from "../http/checks.js";
import { Site } from "../site.js";
import { clientStore } from "../store/client-store.js";
import { type LockDirectory, readProcesses } from "../store/read-processes.js";
import { type Exchange, exchangeOf } from "./exchange.js";
import { limitStream, releaseIfClosing } from "./release-connection.js";

export interface MountedConsoleOptions<Request> {
  readonly client: AbstractKvClient;
  readonly admin: () => ClusterAdmin;
  /** `undefined` for a remote cluster, where no one node serves the console. */
  readonly identity: { readonly nodeId: number; readonly clusterId: string } | undefined;
  readonly directory: (LockDirectory & { readonly path: string }) | undefined;
  /** Without a trailing slash. */
  readonly basePath: string | undefined;
  readonly readOnly: (request: Request) => unknown;
  readonly origins: ReadonlySet<string>;
  readonly logger: Pick<Logger, "error">;
}

const text = "text/plain; charset=utf-8";

/** Serves the console under a path of the application's server, which has checked the login. */
export class MountedConsole<Request extends object> {
  readonly #options: MountedConsoleOptions<Request>;
  readonly #context: StoreContext;
  /** The application's object for each request, which differs from Node's with Fastify. */
  readonly #given = new WeakMap<object, Request>();
  #opening: Promise<Site<ClientContext>> | undefined;
  #site: Site<ClientContext> | undefined;
  #isClosed = false;

  constructor(options: MountedConsoleOptions<Request>) {
    this.#options = options;
    this.#context = {
      store: clientStore(options.client, withoutLogin),
      withAdmin: (use) =>
        use(options.admin()).catch((error) => Promise.reject(withoutLogin(error))),
    };
  }

  /** Responds to a request, or calls `next` if the path is not the console's. */
  handle(given: Request, reply: object, next?: () => void): void {
    const exchange = exchangeOf(given, reply, this.#options.basePath);
    const { request, response, path } = exchange;
    const passOn = next ?? (() => sendBody(response, 404, text, "not found\n"));
    if (path === undefined) return passOn();
    this.#given.set(request, given);
    this.#opening ??= this.#open();
    this.#opening
      .then((site) => (site.has(path) ? answer(site, exchange, path) : passOn()))
      .catch((error: unknown) => this.#fail(response, error));
  }

  /** Ends the open streams, and refuses further calls. */
  close(): void {
    this.#isClosed = true;
    this.#site?.close();
  }

  /** Runs at the first request, so that an application whose console is not used reads no files. */
  async #open(): Promise<Site<ClientContext>> {
    const { identity, directory, origins, logger } = this.#options;
    const { nodeId = 0, clusterId = "" } = identity ?? {};
    const session = { nodeId, clusterId, ...(directory && { directory: directory.path }) };
    this.#site = new Site<ClientContext>({
      assets: await readAssets(),
      calls: clientCallsOf({
        session: { ...session, mounted: true },
        processes: directory && (() => readProcesses(directory)),
      }),
      // A page that reaches this server under another name has no login for that name.
      names: "any",
      authenticate: (request) => checkOrigin(request, origins),
      admit: (request, call) => this.#admit(this.#given.get(request)!, call),
      onStream: (request, stream) =>
        this.#isClosed ? stream.close() : limitStream(request, stream),
      logger,
    });
    return this.#site;
  }

  async #admit(request: Request, { from }: Call<ClientContext>): Promise<ClientContext> {
    if (this.#isClosed) throw new EngineError("CLOSED", "the application has closed its store");
    const mayChange = from !== "readOnly" && (await this.#mayChange(request));
    if (from === "full" && !mayChange) {
      throw new EngineError("PERMISSION_DENIED", "the application allows you only to read");
    }
    return { ...this.#context, level: mayChange ? "full" : "readOnly" };
  }

  /** Only `false` allows changes, so a mistake in the application's function allows none. */
  async #mayChange(request: Request): Promise<boolean> {
    try {
      const isReadOnly = await this.#options.readOnly(request);
      if (typeof isReadOnly === "boolean") return !isReadOnly;
      throw new TypeError(`readOnly must return true or false, got ${typeof isReadOnly}`);
    } catch (error) {
      const message = "the console's readOnly function failed, so the request may change nothing";
      this.#options.logger.error(message, { error });
      return false;
    }
  }

  #fail(response: ServerResponse, error: unknown): void {
    // The next request tries to read the files again.
    if (this.#site === undefined) this.#opening = undefined;
    this.#options.logger.error("the console cannot serve a request", { error });
    if (response.headersSent) response.destroy();
    else sendBody(response, 500, text, "the console failed; see the application's log\n");
  }
}

function answer(site: Site<ClientContext>, exchange: Exchange, path: string): void {
  const { request, response, body, withSlash } = exchange;
  // The application's CORS middleware must not let other sites read the console.
  response.removeHeader("access-control-allow-origin");
  response.removeHeader("access-control-allow-credentials");
  releaseIfClosing(request, response);
  if (withSlash === undefined) return site.answer(request, response, path, body);
  response.setHeader("location", withSlash);
  sendBody(response, 302, text, "");
}

/** A 401 would make the browser forget the application's login, which is not what has failed. */
function withoutLogin(error: unknown): unknown {
  if (!isEngineError(error, "UNAUTHENTICATED")) return error;
  const message = `the cluster does not accept the application's credentials: ${error.message}`;
  return new EngineError("PERMISSION_DENIED", message, { cause: error });
}
