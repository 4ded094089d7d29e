import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { EngineError } from "../base/errors.ts";
import type { Logger } from "../base/ports/logger.ts";
import type { ClusterAdmin } from "../client/api/admin/cluster-admin.ts";
import type { NodeIdentity } from "../raft/ports/storage-engine.ts";
import { parseHostPort } from "../wire/rpc/endpoints.ts";
import { type ClientContext, clientCallsOf } from "./api/client-calls.ts";
import { loadPageFiles } from "./assets.ts";
import { textReply } from "./http/answer.ts";
import { checkToken, hostName, isLoopback } from "./http/checks.ts";
import { nodeExchange } from "./http/node-exchange.ts";
import { type Guard, Site } from "./site.ts";
import { type LockDirectory, readProcesses } from "./store/read-processes.ts";
import type { Store } from "./store/store.ts";

export interface DirectoryConsoleOptions {
  /** The path of the data directory, for display. */
  readonly path: string;
  readonly directory: LockDirectory;
  readonly identity: Pick<NodeIdentity, "nodeId" | "clusterId">;
  readonly store: Store;
  readonly admin: ClusterAdmin;
  readonly level: "readOnly" | "full";
  /** The `host:port` to listen on. Port 0 picks a free port. */
  readonly listen: string;
  readonly logger: Pick<Logger, "warn" | "error">;
}

const connectionsMax = 128;
/** How long a request may take to arrive. */
const slowRequestMs = 5_000;

/**
 * Serves the console for a data directory from a process of its own. The store's users and roles do
 * not apply on the directory's socket, so every call must carry a token that only `url` reveals.
 */
export class DirectoryConsole implements AsyncDisposable {
  /** The address of the page. The token is in the fragment, which browsers do not send. */
  readonly url: string;
  readonly #server: Server;
  readonly #site: Site<ClientContext>;

  private constructor(server: Server, site: Site<ClientContext>, url: string) {
    this.#server = server;
    this.#site = site;
    this.url = url;
  }

  /** @throws EngineError `INVALID_ADDRESS` if the address cannot be parsed or bound */
  static async start(options: DirectoryConsoleOptions): Promise<DirectoryConsole> {
    const { listen, logger } = options;
    const { host, port } = parseHostPort(listen, { portMin: 0 });
    const token = randomBytes(24).toString("base64url");
    const site = siteOf(options);
    const server = serverFor(site, guardOf(options, token));
    await once(server.listen(port, host), "listening").catch((cause: NodeJS.ErrnoException) => {
      const why = cause.code === "EADDRINUSE" ? "the port is in use" : cause.message;
      const message = `cannot listen on ${listen}: ${why}; choose another address with --listen`;
      throw new EngineError("INVALID_ADDRESS", message, { cause });
    });
    server.on("error", ({ message }) => logger.warn(`cannot accept a connection: ${message}`));
    if (!isLoopback(host)) {
      logger.warn(
        `other machines can reach ${listen}, and the token and all keys travel unencrypted; ` +
          "prefer 127.0.0.1 and an SSH tunnel",
      );
    }
    const bound = (server.address() as AddressInfo).port;
    return new DirectoryConsole(server, site, `http://${urlHost(host)}:${bound}/#token=${token}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#site.close();
    const closed = once(this.#server.close(), "close");
    this.#server.closeAllConnections();
    await closed;
  }
}

function siteOf({ path, directory, identity }: DirectoryConsoleOptions): Site<ClientContext> {
  const { nodeId, clusterId } = identity;
  const calls = clientCallsOf({
    session: { nodeId, clusterId, directory: path },
    processes: () => readProcesses(directory),
  });
  return new Site(loadPageFiles(), calls);
}

function guardOf(options: DirectoryConsoleOptions, token: string): Guard<ClientContext> {
  const { store, directory, admin, level, listen, logger } = options;
  return {
    names: new Set([hostName(listen)]),
    authenticate: (request) => checkToken(request, token),
    admit: ({ from }) => {
      if (from !== "full" || level === "full")
        return { store, directory, level, withAdmin: (use) => use(admin) };
      const message = "this console cannot change anything; start it without --read-only";
      throw new EngineError("PERMISSION_DENIED", message);
    },
    logger,
  };
}

function serverFor(site: Site<ClientContext>, guard: Guard<ClientContext>): Server {
  const limits = { requestTimeout: slowRequestMs, connectionsCheckingInterval: slowRequestMs };
  const server = createServer(limits, (request, response) => {
    const [path = "/"] = (request.url ?? "/").split("?", 1);
    const exchange = nodeExchange(request, response);
    if (site.has(path)) site.answer(exchange, path, guard);
    else exchange.send(textReply(404, "not found"));
  });
  server.maxConnections = connectionsMax;
  return server;
}

/** Browsers refuse the wildcard addresses, so the URL uses loopback for them. */
function urlHost(host: string): string {
  if (host === "0.0.0.0" || host === "::") return "127.0.0.1";
  return host.includes(":") ? `[${host}]` : host;
}
