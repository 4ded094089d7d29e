import type { IncomingMessage, ServerResponse } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { EngineError } from "../../../base/errors.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import type { Health } from "../../node/driver/condition/health.ts";
import type { StartedKvNode } from "../started-kv-node.ts";
import { Http1Server } from "../wire/http1/http1-server.ts";
import { RequestTurns } from "../wire/request-turns.ts";
import type { GaugeReading } from "./metric-row.ts";
import { NodeRegistry } from "./node-registry.ts";
import { type NodeReading, readNode } from "./observed-node.ts";

export interface AdminServerOptions {
  readonly started: StartedKvNode;
  /** `host:port` to listen on. Port 0 picks a free port. */
  readonly listen: string;
  readonly nowMs: () => number;
  /** Serves additional paths on the same port. Closed along with the server. */
  readonly site?: AdminSite | undefined;
  /**
   * The pages of another API by path, looked up at each request. They serve the paths that this
   * server lacks, and their `/metrics` are appended to the node's.
   */
  readonly otherPages?: Readonly<Partial<Record<string, OtherPage>>> | undefined;
  /** Reads further gauges for `/metrics`. Called once per scrape. */
  readonly gauges?: (() => Promise<readonly GaugeReading[]>) | undefined;
  /** Called for an internal error. The client receives a 500 response. */
  readonly onBug: (error: unknown, path: string) => void;
}

type OtherPage = (query: URLSearchParams) => Page | Promise<Page>;

/** Additional pages on the admin port, such as the web console. Responses may be long-lived. */
export interface AdminSite {
  /** Whether this site serves the path. */
  has(path: string): boolean;
  /** Handles a request. Must not throw. */
  answer(request: IncomingMessage, response: ServerResponse, path: string): void;
  /** Ends all open responses. Idempotent. */
  close(): void;
}

/** The HTTP response for an admin endpoint. */
export interface Page {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
}

/**
 * The admin HTTP server: `/health` (also `/health/live` and `/health/ready`), `/primary`,
 * `/replica` and `/metrics`. These endpoints are read-only and unauthenticated, so bind the server
 * to a trusted network. A `site` must do its own access control.
 */
export class AdminServer implements AsyncDisposable {
  /** The bound `host:port`. */
  readonly address: string;
  readonly #server: Server;
  readonly #http: Http1Server;
  readonly #site: AdminSite | undefined;
  #closed: Promise<void> | undefined;

  private constructor(server: Server, http: Http1Server, address: string, site?: AdminSite) {
    this.#http = http;
    this.#server = server;
    this.#site = site;
    this.address = address;
  }

  /** @throws EngineError `INVALID_ADDRESS` when the address cannot be parsed or bound */
  static async start(options: AdminServerOptions): Promise<AdminServer> {
    const { host, port } = parseHostPort(options.listen, { portMin: 0 });
    const { settings, operators, metrics, events } = options.started.ports;
    const http = new Http1Server({
      ...{ ...settings, metrics, events, handle: pagesOf(options) },
      turns: new RequestTurns(nodeClock, metrics),
      handshakeTimeoutMs: Math.min(settings.handshakeTimeoutMs, timeoutMsMax),
      slowRequestMs: Math.min(settings.slowRequestMs, timeoutMsMax),
      connectionIdleMs: Math.min(settings.connectionIdleMs, timeoutMsMax),
    });
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      if (operators.admit(socket)) http.serve(socket);
      else socket.destroy();
    });
    await listening(server, host, port, options.listen);
    server.on("error", events.acceptFailure);
    const bound = server.address() as AddressInfo;
    // The admin server closes with the node and must not keep the process alive on its own.
    server.unref();
    const address = parseHostPort(`${bracketed(host)}:${bound.port}`).text;
    return new AdminServer(server, http, address, options.site);
  }

  /** Stops accepting requests and finishes those in flight. Idempotent; never rejects. */
  close(): Promise<void> {
    this.#site?.close();
    this.#closed ??= new Promise((resolve) => {
      const force = nodeClock.setTimer(drainMs, () => this.#http.destroy());
      this.#server.close(() => {
        force.cancel();
        resolve();
      });
      this.#http.drain();
    });
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

type Handler = (reading: NodeReading, health: Health) => Page | Promise<Page>;

function pagesOf(options: AdminServerOptions) {
  const { started, nowMs, onBug, site, gauges, otherPages = {} } = options;
  const read = (): NodeReading => readNode(started, nowMs());
  const registry = new NodeRegistry(read);
  const pages: Readonly<Record<string, Handler>> = {
    "/health": (reading, health) => healthPage(health.ready, reading, health),
    "/health/live": (reading, health) => healthPage(health.live, reading, health),
    "/health/ready": (reading, health) => healthPage(health.ready, reading, health),
    "/primary": (reading, health) => healthPage(health.primary, reading, health),
    "/replica": (reading, health) => healthPage(health.replica, reading, health),
    "/metrics": async () => ({
      status: 200,
      contentType: registry.contentType,
      body: withFamilies(
        await registry.text(await gauges?.()),
        (await otherPages["/metrics"]?.(new URLSearchParams()))?.body ?? "",
      ),
    }),
  };
  return (request: IncomingMessage, response: ServerResponse): void => {
    // Avoid `new URL()`, which can throw on untrusted input.
    const [path = "/"] = (request.url ?? "/").split("?", 1);
    if (site?.has(path)) return site.answer(request, response, path);
    const other = Object.hasOwn(otherPages, path) ? otherPages[path] : undefined;
    const query = (): URLSearchParams => new URLSearchParams(request.url?.slice(path.length));
    const all = other === undefined ? pages : { [path]: () => other(query()), ...pages };
    answer(request, path, all, read, () => started.node.health()).then(
      (page) => send(request, response, page),
      (error: unknown) => {
        onBug(error, path);
        send(
          request,
          response,
          plain(500, "this is a bug in d-engine; see the node's log for details"),
        );
      },
    );
  };
}

/** Appends the metric families that `own` lacks. Prometheus rejects a page that repeats one. */
function withFamilies(own: string, more: string): string {
  const typed = new Set(Array.from(own.matchAll(/^# TYPE (\S+)/gm), ([, name]) => name));
  const isNew = (line: string): boolean => {
    const [, name = ""] = /^(?:# \w+ )?([^\s{]+)/.exec(line) ?? [];
    return (
      name !== "" && !typed.has(name) && !typed.has(name.replace(/_(?:bucket|sum|count)$/, ""))
    );
  };
  const added = more.split("\n").filter(isNew);
  return added.length === 0 ? own : `${own.trimEnd()}\n${added.join("\n")}\n`;
}

async function answer(
  { method }: IncomingMessage,
  path: string,
  pages: Readonly<Record<string, Handler>>,
  read: () => NodeReading,
  health: () => Health,
): Promise<Page> {
  const handler = Object.hasOwn(pages, path) ? pages[path] : undefined;
  if (handler === undefined) {
    return plain(404, `${path} not found; try ${Object.keys(pages).join(", ")}`);
  }
  if (method !== "GET" && method !== "HEAD") return plain(405, "only GET and HEAD are allowed");
  return await handler(read(), health());
}

function healthPage(isGood: boolean, { raft, store, room }: NodeReading, health: Health): Page {
  const { id, role, term, leaderId, commitIndex } = raft;
  const { live, ready } = health;
  const isFull = room?.level === "full";
  const reasons = isFull
    ? [...health.reasons, "the store is full and rejects writes that add data"]
    : health.reasons;
  const facts = { node: id, role, term, leader: leaderId ?? null, commitIndex };
  const body = { live, ready, ...facts, lastApplied: store.lastApplied, reasons };
  return {
    status: isGood ? 200 : 503,
    contentType: "application/json",
    body: `${JSON.stringify(body)}\n`,
  };
}

function plain(status: number, line: string): Page {
  return { status, contentType: "text/plain; charset=utf-8", body: `${line}\n` };
}

function send(
  { method }: IncomingMessage,
  response: ServerResponse,
  { status, contentType, body }: Page,
): void {
  const length = Buffer.byteLength(body);
  response.writeHead(status, {
    "content-type": contentType,
    "content-length": length,
    "cache-control": "no-store",
    ...(status === 405 ? { allow: "GET, HEAD" } : {}),
  });
  response.end(method === "HEAD" ? undefined : body);
}

function listening(server: Server, host: string, port: number, given: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (cause: NodeJS.ErrnoException) => {
      const why = cause.code === "EADDRINUSE" ? "the port is in use" : cause.message;
      const message = `cannot listen on admin address ${given}: ${why}`;
      reject(new EngineError("INVALID_ADDRESS", message, { cause }));
    });
    server.listen(port, host, () => resolve());
  });
}

function bracketed(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}

/** Caps the admin port's timeouts, since it allows few connections and its requests are small. */
const timeoutMsMax = 5_000;
const drainMs = 1_000;
