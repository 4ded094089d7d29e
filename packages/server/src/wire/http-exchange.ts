import type { EngineError } from "@d-engine/core";
import type { HttpCall, ServeHttp } from "@d-engine/node";
import type { ReceivedHeaders } from "@d-engine/rpc";
import { ByteQueue } from "@d-engine/rpc/http2";
import type { Callers } from "../auth/callers.js";
import type { HeldRequest, RequestAccount } from "./request-memory.js";
import { callerGone, type ResponseBudget } from "./response-budget.js";

export interface HttpSetup {
  readonly serve: ServeHttp;
  readonly callers: Pick<Callers, "of">;
  readonly room: ResponseBudget;
  readonly requestBytesMax: number;
}

/** The state shared by the calls on one connection. */
export interface CallConnection {
  /** Unique among open connections. */
  readonly name: string;
  readonly requests: RequestAccount;
  /** Calls that are still running after their client has gone away. */
  lingering: number;
  /** Bytes of responses that are still being built. */
  reservedBytes: number;
}

export interface RequestHead {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly authority: string;
  readonly headers: ReceivedHeaders;
}

/** How one version of HTTP sends a response. */
export interface HttpResponder {
  /** `contentLength` is `undefined` for a streamed body. */
  head(status: number, contentType: string, contentLength?: number): void;
  /** Sends part of the body. `taken` is called once the connection has accepted `part`. */
  body(part: Uint8Array, taken: (() => void) | undefined, isLast: boolean): void;
  drop(): void;
}

export const PLAIN_TEXT = "text/plain; charset=utf-8";
const empty = new Uint8Array(0);

/** One non-gRPC HTTP request and its response, with the same limits on HTTP/1.1 and HTTP/2. */
export class HttpExchange implements HeldRequest {
  readonly #setup: HttpSetup;
  readonly #connection: CallConnection;
  readonly #head: RequestHead;
  readonly #responder: HttpResponder;
  readonly #body = new ByteQueue();
  readonly #gone = new AbortController();
  #state: "receiving" | "serving" | "streaming" | "done" = "receiving";
  #reservedBytes = 0;

  constructor(
    setup: HttpSetup,
    connection: CallConnection,
    head: RequestHead,
    responder: HttpResponder,
  ) {
    this.#setup = setup;
    this.#connection = connection;
    this.#head = head;
    this.#responder = responder;
  }

  /** Buffers the next part of the body, and serves the request after the last part. */
  received(part: Buffer, isLast: boolean): void {
    if (this.#state !== "receiving") return;
    const { requestBytesMax, serve } = this.#setup;
    if (this.#body.length + part.length > requestBytesMax) {
      return this.refuse(413, tooLarge(requestBytesMax));
    }
    this.#body.push(part);
    this.#connection.requests.set(this, this.#body.length);
    if (!isLast || this.#state !== "receiving") return;
    this.#state = "serving";
    serve(this.#call(this.#body.take(Buffer.allocUnsafe(this.#body.length))));
  }

  /** Responds without serving the request. */
  refuse(status: number, reason: string): void {
    this.#answer(status, PLAIN_TEXT, `${reason}\n`);
  }

  evict(refusal: EngineError): void {
    if (this.#state === "receiving") this.refuse(429, refusal.message);
    else this.#responder.drop();
  }

  /** Called when the response has been sent or the client has gone away. */
  closed(): void {
    this.#finish();
    this.#gone.abort();
  }

  #call(body: Uint8Array): HttpCall {
    const { method, target, authority, headers } = this.#head;
    const mark = target.indexOf("?");
    return {
      ...{ method, authority, headers, body, signal: this.#gone.signal },
      path: mark < 0 ? target : target.slice(0, mark),
      query: mark < 0 ? "" : target.slice(mark + 1),
      caller: this.#setup.callers.of(headers),
      connection: this.#connection.name,
      reserve: (bytes) => this.#reserve(bytes),
      answer: (status, contentType, text) => this.#answer(status, contentType, text),
      write: (contentType, part, taken) => this.#write(contentType, part, taken),
      end: () => this.#end(),
      drop: () => this.#responder.drop(),
    };
  }

  #reserve(bytes: number): void {
    const { signal } = this.#gone;
    if (signal.aborted) throw callerGone();
    if (this.#reservedBytes > 0) return;
    const call = {
      connection: this.#connection.name,
      onOver: (over: () => void) => signal.addEventListener("abort", over, { once: true }),
      cutOff: () => this.#responder.drop(),
    };
    this.#setup.room.take(call, bytes);
    if (this.#state === "done") return;
    this.#reservedBytes += bytes;
    this.#connection.reservedBytes += bytes;
  }

  #answer(status: number, contentType: string, body: string | Uint8Array): void {
    if (this.#state === "streaming") return this.#responder.drop();
    if (!this.#finish()) return;
    const bytes = typeof body === "string" ? Buffer.from(body) : body;
    this.#responder.head(status, contentType, bytes.length);
    this.#responder.body(this.#head.method === "HEAD" ? empty : bytes, undefined, true);
  }

  #write(contentType: string, part: string, taken: (() => void) | undefined): void {
    if (this.#state === "done") return;
    if (this.#state !== "streaming") this.#responder.head(200, contentType);
    this.#state = "streaming";
    this.#responder.body(Buffer.from(part), taken, false);
  }

  #end(): void {
    if (this.#state !== "streaming") this.#answer(200, PLAIN_TEXT, "");
    else if (this.#finish()) this.#responder.body(empty, undefined, true);
  }

  /** Releases the request. Returns whether a response may still be sent. */
  #finish(): boolean {
    if (this.#state === "done") return false;
    this.#state = "done";
    this.#body.clear();
    this.#connection.requests.set(this, 0);
    this.#connection.reservedBytes -= this.#reservedBytes;
    return true;
  }
}

export function tooLarge(requestBytesMax: number): string {
  return `the request is larger than ${requestBytesMax} bytes (request_bytes_max); split it into smaller requests`;
}
