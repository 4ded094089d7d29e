import { EngineError } from "../../base/errors.ts";
import type { Logger } from "../../base/ports/logger.ts";
import type { Call } from "../api/call.ts";
import type { ClientContext } from "../api/client-calls.ts";
import { textReply } from "../http/answer.ts";
import { checkOrigin } from "../http/checks.ts";
import type { Exchange } from "../http/exchange.ts";
import { nodeExchange } from "../http/node-exchange.ts";
import { webExchange } from "../http/web-exchange.ts";
import type { Guard } from "../site.ts";
import type { MountedStore } from "./mounted-store.ts";
import { limitStream, releaseIfClosing } from "./release-connection.ts";
import { below, unwrapRequest } from "./unwrap-request.ts";

export interface MountedConsoleOptions<Given> {
  /** Called for each request, so that a console that is not used touches nothing. */
  readonly store: () => MountedStore | Promise<MountedStore>;
  /** Without a trailing slash. */
  readonly basePath: string | undefined;
  readonly readOnly: (request: Given) => unknown;
  readonly origins: ReadonlySet<string>;
  readonly logger: Pick<Logger, "error">;
}

/**
 * Serves the console under a path of the application's server, which has checked the login. `Given`
 * is the application's request object. An instance holds nothing that needs closing.
 */
export class MountedConsole<Given extends object> {
  readonly #options: MountedConsoleOptions<Given>;

  constructor(options: MountedConsoleOptions<Given>) {
    this.#options = options;
  }

  /** Responds to a request of Node's servers, or calls `next` if the path is not the console's. */
  handle(given: Given, reply: object, next?: () => void): void {
    const { request, response, body, path } = unwrapRequest(given, reply, this.#options.basePath);
    const exchange = nodeExchange(request, response, body);
    const passOn = next ?? (() => exchange.send(textReply(404, "not found")));
    this.#route(exchange, path, passOn, (store) => {
      // The application's CORS middleware must not let other sites read the console.
      response.removeHeader("access-control-allow-origin");
      response.removeHeader("access-control-allow-credentials");
      releaseIfClosing(request, response);
      return {
        ...this.#guardOf(given, store),
        onStream: (stream) => (store.isClosed ? stream.close() : limitStream(request, stream)),
      };
    });
  }

  /** Responds to a web `Request`. */
  respond(request: Given & Request): Promise<Response> {
    return new Promise((respond) => {
      const { basePath = "" } = this.#options;
      const { pathname } = new URL(request.url);
      const exchange = webExchange(request, respond);
      const missing = `the console has no ${pathname}; its option basePath is "${basePath || "/"}"`;
      const passOn = (): void => exchange.send(textReply(404, missing));
      const path = below(basePath, pathname);
      this.#route(exchange, path, passOn, (store) => this.#guardOf(request, store));
    });
  }

  #route(
    exchange: Exchange,
    path: string | undefined,
    passOn: () => void,
    accept: (store: MountedStore) => Guard<ClientContext>,
  ): void {
    if (path === undefined) return passOn();
    const serve = (store: MountedStore): void => {
      if (store.site.has(path)) store.site.answer(exchange, path, accept(store));
      else passOn();
    };
    const fail = (error: unknown): void => {
      this.#options.logger.error("the console cannot serve a request", { error });
      exchange.send(textReply(500, "the console failed; see the application's log"));
    };
    try {
      const store = this.#options.store();
      if (store instanceof Promise) store.then(serve).catch(fail);
      else serve(store);
    } catch (error) {
      fail(error);
    }
  }

  #guardOf(request: Given, store: MountedStore): Guard<ClientContext> {
    const { origins, logger } = this.#options;
    return {
      // A page that reaches this server under another name has no login for that name.
      names: "any",
      authenticate: (exchange) => checkOrigin(exchange, origins),
      admit: (call) => this.#admit(request, call, store),
      logger,
    };
  }

  async #admit(
    request: Given,
    { from }: Call<ClientContext>,
    store: MountedStore,
  ): Promise<ClientContext> {
    if (store.isClosed) throw new EngineError("CLOSED", "the application has closed its store");
    const mayChange = from !== "readOnly" && (await this.#mayChange(request));
    if (from === "full" && !mayChange) {
      throw new EngineError("PERMISSION_DENIED", "the application allows you only to read");
    }
    return { ...store.context, level: mayChange ? "full" : "readOnly" };
  }

  /** Only `false` allows changes, so a mistake in the application's function allows none. */
  async #mayChange(request: Given): Promise<boolean> {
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
}
