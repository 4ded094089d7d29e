import type { IncomingMessage, ServerResponse } from "node:http";
import { EngineError } from "../base/errors.ts";
import type { Logger } from "../base/ports/logger.ts";
import { realTime } from "../base/timing/real-time.ts";
import { ANONYMOUS } from "../member/node/kv-node/caller.ts";
import { Callers } from "../member/server/auth/callers.ts";
import type { AdminSite } from "../member/server/observability/admin-server.ts";
import type { StartedKvNode } from "../member/server/started-kv-node.ts";
import { parseHostPort } from "../wire/rpc/endpoints.ts";
import type { Call, CallContext } from "./api/call.ts";
import { callsOf } from "./api/calls.ts";
import { nodeContext } from "./api/node-context.ts";
import type { ConsoleLevel } from "./api-types.ts";
import { loadPageFiles, type PageFiles } from "./assets.ts";
import { Overview } from "./cluster/overview.ts";
import { hostName, isLocal, isLoopback } from "./http/checks.ts";
import { nodeExchange } from "./http/node-exchange.ts";
import { Site } from "./site.ts";

/** Console levels, from least to most access. */
export const CONSOLE_LEVELS: readonly ConsoleLevel[] = ["off", "status", "readOnly", "full"];

export interface ConsoleOptions {
  readonly started: StartedKvNode;
  readonly level: ConsoleLevel;
  /** The `host:port` that the console is served on. */
  readonly listen: string;
  /** Whether the node requires TLS from clients. The console's port does not support TLS. */
  readonly clientsNeedTls: boolean;
  readonly logger: Logger;
}

/**
 * Serves a node's web page and its API. Callers are authenticated and authorized exactly like gRPC
 * callers; the console level further limits what any of them can do.
 */
export class Console implements AdminSite {
  readonly #options: ConsoleOptions;
  readonly #overview: Overview;
  readonly #callers: Callers;
  readonly #names: ReadonlySet<string>;
  readonly #site: Site<CallContext>;

  private constructor(options: ConsoleOptions, files: PageFiles) {
    const { started, listen } = options;
    const { identity } = started.node;
    this.#options = options;
    this.#overview = new Overview(started);
    this.#callers = new Callers({ clusterId: identity.clusterId, nowMs: () => realTime.wallMs() });
    const { members } = started.node.status().configuration;
    const own = members.filter(({ id }) => id === identity.nodeId).map(({ address }) => address);
    this.#names = new Set([listen, ...own].map(hostName));
    this.#site = new Site(files, callsOf(this.#overview));
  }

  /** Returns `undefined` if the level is `off`. */
  static async open(options: ConsoleOptions): Promise<Console | undefined> {
    const { level, listen, started, logger } = options;
    if (!CONSOLE_LEVELS.includes(level)) {
      const given = JSON.stringify(level);
      const message = `console must be one of ${CONSOLE_LEVELS.join(", ")}, got ${given}`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    if (level === "off") return undefined;
    const console = new Console(options, loadPageFiles());
    const { host } = parseHostPort(listen, { portMin: 0 });
    const isOpen = !isLoopback(host) && !started.node.auth.state.enabled;
    if (isOpen && rank(level) >= rank("readOnly") && !options.clientsNeedTls) {
      const does = level === "full" ? "read and change" : "read";
      logger.warn(
        `the console requires no login: anyone who can reach ${listen} can ${does} keys; ` +
          "enable authentication, or listen on 127.0.0.1",
      );
    }
    return console;
  }

  has(path: string): boolean {
    return this.#site.has(path);
  }

  answer(request: IncomingMessage, response: ServerResponse, path: string): void {
    this.#site.answer(nodeExchange(request, response), path, {
      names: this.#names,
      admit: (call) => {
        const context = this.#contextOf(request);
        this.#checkLevel(call, context);
        return context;
      },
      logger: this.#options.logger,
    });
  }

  close(): void {
    this.#site.close();
    this.#overview.close();
  }

  #contextOf(request: IncomingMessage): CallContext {
    const { started, level, clientsNeedTls } = this.#options;
    const { authorization } = request.headers;
    // A request without credentials is anonymous. It never gets the embedding program's privileges.
    const caller = authorization === undefined ? ANONYMOUS : this.#callers.ofHeader(authorization);
    const token = authorization?.replace(/^bearer +/i, "");
    const closed =
      clientsNeedTls && !isLocal(request)
        ? "this node requires TLS, but the console port does not support it: connect through a " +
          "tunnel or a proxy on the same machine"
        : undefined;
    return nodeContext(started, { caller, token }, { level, closed });
  }

  #checkLevel({ from }: Call, { level, closed }: CallContext): void {
    if (from === "status") return;
    if (rank(level) < rank(from)) {
      const message = `this action is disabled in this node's console; it requires the setting console = "${from}"`;
      throw new EngineError("PERMISSION_DENIED", message);
    }
    if (closed !== undefined) throw new EngineError("PERMISSION_DENIED", closed);
  }
}

function rank(level: ConsoleLevel): number {
  return CONSOLE_LEVELS.indexOf(level);
}
