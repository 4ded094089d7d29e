import type { IncomingMessage, ServerResponse } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { EngineError } from "@d-engine/core";
import type { Health } from "@d-engine/node";
import { parseHostPort } from "@d-engine/rpc";
import { nodeClock } from "@d-engine/storage";
import type { StartedKvNode } from "../start-kv-node.js";
import { Http1Server } from "../wire/http1/http1-server.js";
import { RequestTurns } from "../wire/request-turns.js";
import { NodeRegistry } from "./node-registry.js";
import { type NodeReading, readNode } from "./observed-node.js";

export interface AdminServerOptions {
  readonly started: StartedKvNode;
  /** `host:port`; port 0 lets the system choose. */
  readonly listen: string;
  readonly nowMs: () => number;
  /** Answers what none of the pages is, if it is its own. Closed with the server. */
  readonly site?: AdminSite | undefined;
  /** Told of errors that are bugs of ours; whoever asked gets a 500. */
  readonly onBug: (error: unknown, path: string) => void;
}

/** More pages behind the same port, which may stay open: the console. */
export interface AdminSite {
  /** Whether it answers this path. */
  has(path: string): boolean;
  /** Must not throw. */
  answer(request: IncomingMessage, response: ServerResponse, path: string): void;
  /** Ends what is open. Idempotent. */
  close(): void;
}

/** What answers one path. */
export interface Page {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
}

/**
 * The port for operators: `/health` (also `/health/live` and `/health/ready`), `/primary`,
 * `/replica`, `/metrics`. Nothing can be changed through these, and nobody has to log in: give it an
 * address that only those reach who may see it. What a `site` shows besides is its own to guard.
 */
export class AdminServer implements AsyncDisposable {
  /** `host:port` as bound. */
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
    // Whoever closes the node closes this; it must not keep a process alive that has ended its work.
    server.unref();
    const address = parseHostPort(`${bracketed(host)}:${bound.port}`).text;
    return new AdminServer(server, http, address, options.site);
  }

  /** Takes no more questions, answers those under way. Idempotent; never rejects. */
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
  const { started, nowMs, onBug, site } = options;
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
      body: await registry.text(),
    }),
  };
  return (request: IncomingMessage, response: ServerResponse): void => {
    // Not parsed as a URL: whoever asks may have written anything, and nothing of it must throw.
    const [path = "/"] = (request.url ?? "/").split("?", 1);
    if (site?.has(path)) return site.answer(request, response, path);
    answer(request, path, pages, read, () => started.node.health()).then(
      (page) => send(request, response, page),
      (error: unknown) => {
        onBug(error, path);
        send(
          request,
          response,
          plain(500, "this is a bug in d-engine; the log of the node has details"),
        );
      },
    );
  };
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
    return plain(404, `there is no ${path}; ask ${Object.keys(pages).join(", ")}`);
  }
  if (method !== "GET" && method !== "HEAD") return plain(405, "only GET and HEAD");
  return await handler(read(), health());
}

function healthPage(isGood: boolean, { raft, store, room }: NodeReading, health: Health): Page {
  const { id, role, term, leaderId, commitIndex } = raft;
  const { live, ready } = health;
  const isFull = room?.level === "full";
  const reasons = isFull
    ? [...health.reasons, "the store is full: it refuses what adds to it"]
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
      const message = `cannot listen on ${given} for operators: ${why}`;
      reject(new EngineError("INVALID_ADDRESS", message, { cause }));
    });
    server.listen(port, host, () => resolve());
  });
}

function bracketed(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}

/** This port allows few connections, and its requests are small, so it waits less than the others. */
const timeoutMsMax = 5_000;
const drainMs = 1_000;
