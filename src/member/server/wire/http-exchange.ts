import type { EngineError } from "../../../base/errors.ts";
import type { ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { Caller } from "../../node/kv-node/caller.ts";
import type { HttpCall, ServeHttp } from "../../node/streams/http-call.ts";
import type { Callers } from "../auth/callers.ts";
import { timeoutOf } from "./http2/grpc-exchange.ts";
import { RequestBody } from "./request-body.ts";
import type { HeldRequest, RequestAccount } from "./request-memory.ts";
import { callerGone, type ResponseBudget } from "./response-budget.ts";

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
  /** The user in the client's certificate, if the listener takes users from certificates. */
  readonly certified?: Caller | undefined;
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
  /** `headers` has no `content-length` for a streamed body. */
  head(status: number, headers: ReadonlyMap<string, string>): void;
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
  readonly #body = new RequestBody((bytes) => this.#connection.requests.set(this, bytes));
  readonly #responseHeaders = new Map<string, string>();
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

  /** Called before the first part of the body. */
  opened(): void {
    if (this.#setup.serve.streamsBody?.(pathIn(this.#head.target))) this.serveNow();
  }

  /** Serves the request while its body arrives. */
  serveNow(): void {
    this.#state = "serving";
    this.#setup.serve(this.#call(empty, this.#body));
  }

  /** Buffers the next part of the body, and serves the request after the last part. */
  received(part: Buffer, isLast: boolean): void {
    if (this.#body.hasEnded) return;
    const { requestBytesMax, serve } = this.#setup;
    if (this.#body.heldBytes + part.length > requestBytesMax) {
      this.refuse(413, tooLarge(requestBytesMax));
      return this.#gone.abort(callerGone());
    }
    this.#body.push(part, isLast);
    if (!isLast || this.#state !== "receiving") return;
    this.#state = "serving";
    serve(this.#call(this.#body.take()));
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
    this.#gone.abort(callerGone());
  }

  #call(body: Uint8Array, input?: RequestBody): HttpCall {
    const { method, target, authority } = this.#head;
    const headers = withMetadata(this.#head.headers);
    const path = pathIn(target);
    return {
      ...{ method, path, authority, headers, body, input, signal: this.#gone.signal },
      timeoutMs: timeoutOf(`${headers.get("grpc-timeout")[0] ?? ""}`),
      query: target.slice(path.length + 1),
      caller: this.#setup.callers.of(headers),
      connection: this.#connection.name,
      reserve: (bytes) => this.#reserve(bytes),
      setHeader: (name, value) => void this.#responseHeaders.set(name, value),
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
    this.#responseHeaders.set("content-length", `${bytes.length}`);
    this.#sendHead(status, contentType);
    this.#responder.body(this.#head.method === "HEAD" ? empty : bytes, undefined, true);
  }

  #write(contentType: string, part: string, taken: (() => void) | undefined): void {
    if (this.#state === "done") return;
    if (this.#state !== "streaming") this.#sendHead(200, contentType);
    this.#state = "streaming";
    this.#responder.body(Buffer.from(part), taken, false);
  }

  #sendHead(status: number, contentType: string): void {
    this.#responder.head(status, this.#responseHeaders.set("content-type", contentType));
  }

  #end(): void {
    if (this.#state !== "streaming") this.#answer(200, PLAIN_TEXT, "");
    else if (this.#finish()) this.#responder.body(empty, undefined, true);
  }

  /** Releases the request. Returns whether a response may still be sent. */
  #finish(): boolean {
    if (this.#state === "done") return false;
    this.#state = "done";
    this.#body.discard();
    this.#connection.reservedBytes -= this.#reservedBytes;
    return true;
  }
}

/** Returns the path of a request target, without its query. */
export function pathIn(target: string): string {
  const mark = target.indexOf("?");
  return mark < 0 ? target : target.slice(0, mark);
}

/** Makes `Grpc-Metadata-NAME` readable as `NAME`. Gateways pass gRPC metadata that way. */
function withMetadata(headers: ReceivedHeaders): ReceivedHeaders {
  return { get: (name) => [...headers.get(name), ...headers.get(`grpc-metadata-${name}`)] };
}

export function tooLarge(requestBytesMax: number): string {
  return `the request is larger than ${requestBytesMax} bytes (request_bytes_max); split it into smaller requests`;
}
