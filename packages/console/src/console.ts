import type { IncomingMessage, ServerResponse } from "node:http";
import { EngineError, realTime } from "@d-engine/core";
import { parseHostPort } from "@d-engine/rpc";
import {
  type AdminSite,
  ANONYMOUS,
  Callers,
  type Logger,
  type StartedKvNode,
} from "@d-engine/server";
import type { Call, CallContext } from "./api/call.js";
import { callsOf } from "./api/calls.js";
import type { ConsoleLevel } from "./api-types.js";
import { type Asset, readAssets } from "./assets.js";
import { Overview } from "./cluster/overview.js";
import { sendBody, sendJson } from "./http/answer.js";
import { CallBudget } from "./http/call-budget.js";
import { checkCall, checkHost, hostName, isLocal } from "./http/checks.js";
import { EventStream } from "./http/event-stream.js";
import { readJson } from "./http/read-json.js";
import { HttpRefusal, refusalOf } from "./http/refusal.js";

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
  readonly #assets: ReadonlyMap<string, Asset>;
  readonly #overview: Overview;
  readonly #calls: ReadonlyMap<string, Call>;
  readonly #callers: Callers;
  readonly #budget = new CallBudget(() => realTime.nowMs());
  readonly #names: ReadonlySet<string>;
  readonly #streams = new Set<EventStream>();

  private constructor(options: ConsoleOptions, assets: ReadonlyMap<string, Asset>) {
    const { started, listen } = options;
    const { identity } = started.node;
    this.#options = options;
    this.#assets = assets;
    this.#overview = new Overview(started);
    this.#calls = callsOf(this.#overview);
    this.#callers = new Callers({ clusterId: identity.clusterId, nowMs: () => realTime.wallMs() });
    const { members } = started.node.status().configuration;
    const own = members.filter(({ id }) => id === identity.nodeId).map(({ address }) => address);
    this.#names = new Set([listen, ...own].map(hostName));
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
    const console = new Console(options, await readAssets());
    const { host } = parseHostPort(listen, { portMin: 0 });
    const isOpen = !/^(?:localhost|127\.|::1$)/.test(host) && !started.node.auth.state.enabled;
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
    return this.#assets.has(path) || this.#calls.has(path);
  }

  answer(request: IncomingMessage, response: ServerResponse, path: string): void {
    this.#answer(request, response, path).catch((error: unknown) => {
      const refusal = refusalOf(error);
      if (refusal === undefined) {
        this.#options.logger.error(`request to ${path} failed because of a bug in d-engine`, {
          error,
        });
      }
      if (response.headersSent || response.destroyed) return void response.destroy();
      // Close the connection instead of reading the rest of a rejected body.
      if (!request.complete) response.setHeader("connection", "close");
      for (const [name, value] of Object.entries(refusal?.headers ?? {})) {
        response.setHeader(name, value);
      }
      const bug = {
        code: "BUG",
        message: "this is a bug in d-engine; see the node's log for details",
      };
      sendJson(response, refusal?.status ?? 500, refusal?.body ?? { ...bug, outcome: "unknown" });
    });
  }

  close(): void {
    for (const stream of this.#streams) stream.close();
    this.#overview.close();
  }

  async #answer(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    checkHost(request, this.#names);
    const call = this.#calls.get(path);
    if (call === undefined) return this.#sendAsset(request, response, path);
    checkCall(request);
    this.#budget.takeCall();
    const context = this.#contextOf(request);
    this.#checkLevel(call, context);
    const fields = await readJson(request);
    if (call.kind === "answer") {
      sendJson(response, 200, await call.run(fields, context));
      return;
    }
    this.#budget.checkStreams();
    const begin = call.open(fields, context);
    const stream = new EventStream(response);
    this.#budget.takeStream(stream.over);
    this.#streams.add(stream);
    stream.over.addEventListener("abort", () => this.#streams.delete(stream), { once: true });
    begin(stream);
  }

  #sendAsset({ method }: IncomingMessage, response: ServerResponse, path: string): void {
    if (method !== "GET" && method !== "HEAD") {
      throw new HttpRefusal(405, "only GET and HEAD are allowed", { allow: "GET, HEAD" });
    }
    const asset = this.#assets.get(path);
    if (asset !== undefined) sendBody(response, 200, asset.contentType, asset.body);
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
    return { started, level, caller, token, closed };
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
