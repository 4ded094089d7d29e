import type { EngineError } from "../../../../base/errors.ts";
import { Cancellation } from "../../../../base/timing/cancellation.ts";
import type { CallHeaders, ReceivedHeaders } from "../../../../wire/rpc/call-types.ts";
import type { Http2Stream, StreamListener } from "../../../../wire/rpc/http2/http2-stream.ts";
import { pathOf } from "../../../../wire/rpc/method-path.ts";
import { NO_ETCD_API } from "../../../../wire/rpc/server/preface.ts";
import type { RequestHeaders } from "../../../../wire/rpc/server/request-headers.ts";
import { ANONYMOUS, type Caller } from "../../../node/kv-node/caller.ts";
import { endOf, leaderTrailers, type ServedEnd } from "../../../node/streams/call-end.ts";
import { CarriedCall } from "../../../node/streams/carried-call.ts";
import type { ServeHttp } from "../../../node/streams/http-call.ts";
import {
  type BugListener,
  isAnswer,
  type ServedService,
  type ServeStream,
  type ServeUnary,
  STREAMED_ANSWER_BYTES,
  StatusError,
  type UnaryRequest,
} from "../../../node/streams/served-call.ts";
import type { Callers } from "../../auth/callers.ts";
import type { CallMemory } from "../call-memory.ts";
import type { CallConnection } from "../http-exchange.ts";
import { type AnsweredCall, callerGone, type ResponseBudget } from "../response-budget.ts";
import { type ExchangeListener, GrpcExchange } from "./grpc-exchange.ts";
import { openPlainRequest, serveNoPages, serveNotGrpc } from "./plain-request.ts";
import { StreamedAnswer } from "./streamed-answer.ts";

/** The dependencies shared by all calls. */
export interface CallSetup {
  readonly callers: Pick<Callers, "of">;
  readonly room: ResponseBudget;
  readonly onBug: BugListener;
  readonly requestBytesMax: number;
  /** Set on a node without the etcd API, and called for each call to that API. */
  readonly onNoEtcd?: ((peer: string) => void) | undefined;
  readonly calls: CallMemory;
  /** Called for each call that `calls` refuses. */
  readonly onNoMemory: (peer: string, refusal: EngineError) => void;
}

interface Method {
  readonly unary: ServeUnary | undefined;
  readonly stream: ServeStream | undefined;
  readonly endOf: (error: unknown, path: string) => ServedEnd;
}

/** Routes each incoming call to its handler. */
export class ServedCalls {
  readonly #setup: CallSetup;
  readonly #http: ServeHttp;
  readonly #methods = new Map<string, Method>();

  /** `http` serves the requests that are not gRPC. */
  constructor(services: readonly ServedService[], setup: CallSetup, http = serveNoPages) {
    this.#setup = setup;
    this.#http = http;
    for (const { service, ownCodes = false, unary = {}, streams = {} } of services) {
      const end = (error: unknown, path: string): ServedEnd => {
        if (!isAnswer(error)) setup.onBug(error, path);
        return endOf(error, ownCodes);
      };
      for (const method of service.methods) {
        const served = { unary: unary[method.name], stream: streams[method.name], endOf: end };
        this.#methods.set(pathOf(method), served);
      }
    }
  }

  /** Starts serving the request on a new stream. `openCalls` of the connection include it. */
  open(
    stream: Http2Stream,
    headers: RequestHeaders,
    callConnection: CallConnection,
    openCalls: number,
  ): StreamListener {
    const method = this.#methods.get(headers.path);
    const noMemory = this.#setup.calls.refusal(openCalls, method?.unary !== undefined);
    if (noMemory !== undefined) this.#setup.onNoMemory(callConnection.name, noMemory);
    if (!headers.isGrpc) {
      const serve = method === undefined ? this.#http : serveNotGrpc;
      return openPlainRequest(stream, headers, { ...this.#setup, serve }, callConnection, noMemory);
    }
    const refusal = headers.isTooLarge ? headersTooLarge() : noMemory;
    const { requestBytesMax } = this.#setup;
    const setup = {
      requestBytesMax,
      requests: callConnection.requests,
      isUnary: method?.unary !== undefined,
    };
    const exchange = (listener: ExchangeListener): GrpcExchange =>
      new GrpcExchange(stream, headers, setup, listener);
    if (refusal === undefined && method?.unary !== undefined) {
      return new UnaryCall(exchange, method.unary, method.endOf, this.#setup, callConnection)
        .exchange;
    }
    if (refusal === undefined && method?.stream !== undefined) {
      const call = new StreamCall(exchange, this.#setup, method.endOf, callConnection);
      call.begin(method.stream);
      return call.exchange;
    }
    const refused = exchange(ignoringListener);
    const { onNoEtcd } = this.#setup;
    const lacksEtcd = onNoEtcd !== undefined && etcdPaths.test(headers.path);
    if (lacksEtcd) onNoEtcd(callConnection.name);
    const message = lacksEtcd ? NO_ETCD_API : `this node has no method ${headers.path}`;
    refused.fail(endOf(refusal ?? new StatusError("UNIMPLEMENTED", message)));
    return refused;
  }
}

const etcdPaths = /^\/(?:etcdserverpb|v3lockpb|v3electionpb)\./;

/** A token takes precedence over the connection's certificate. */
function callerOf({ callers }: CallSetup, headers: ReceivedHeaders, { certified }: CallConnection) {
  const caller = callers.of(headers);
  return caller === ANONYMOUS ? (certified ?? caller) : caller;
}

const ignoringListener: ExchangeListener = {
  received: () => undefined,
  inputEnded: () => undefined,
  garbled: () => undefined,
  evicted: () => undefined,
  broken: () => undefined,
};

function headersTooLarge(): StatusError {
  return new StatusError("RESOURCE_EXHAUSTED", "the call's headers are larger than headerBytesMax");
}

type Open = (listener: ExchangeListener) => GrpcExchange;

/** A call with one request and one response. */
class UnaryCall implements UnaryRequest, ExchangeListener, AnsweredCall {
  readonly exchange: GrpcExchange;
  readonly caller: Caller;
  readonly #serve: ServeUnary;
  readonly #endOf: Method["endOf"];
  readonly #setup: CallSetup;
  readonly #connection: CallConnection;
  #request: Buffer | undefined;
  #abort: AbortController | undefined;
  #cancellation: Cancellation | undefined;
  #streamed: StreamedAnswer | undefined;
  #isBroken = false;
  #hasStarted = false;
  #reservedBytes = 0;
  #isAtWork = false;
  #isLingering = false;
  #onOver: (() => void) | undefined;

  constructor(
    open: Open,
    serve: ServeUnary,
    end: Method["endOf"],
    setup: CallSetup,
    callConnection: CallConnection,
  ) {
    this.exchange = open(this);
    this.#serve = serve;
    this.#endOf = end;
    this.#setup = setup;
    this.#connection = callConnection;
    this.caller = callerOf(setup, this.headers, callConnection);
  }

  get path(): string {
    return this.exchange.headers.path;
  }

  get authority(): string {
    return this.exchange.headers.authority;
  }

  get headers(): ReceivedHeaders {
    return this.exchange.headers;
  }

  get timeoutMs(): number | undefined {
    return this.exchange.timeoutMs;
  }

  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.#isBroken) this.#abort.abort(callerGone());
    }
    return this.#abort.signal;
  }

  get cancellation(): Cancellation {
    if (this.#cancellation === undefined) {
      this.#cancellation = new Cancellation();
      if (this.#isBroken) this.#cancellation.cancel(callerGone());
    }
    return this.#cancellation;
  }

  get connection(): string {
    return this.#connection.name;
  }

  onOver(over: () => void): void {
    this.#onOver = over;
  }

  cutOff(): void {
    this.exchange.cutOff();
  }

  reserve(bytes: number): void {
    if (this.#isBroken) throw callerGone();
    if (this.#reservedBytes > 0) return;
    this.#setup.room.take(this, bytes);
    this.#reservedBytes = bytes;
    this.#connection.reservedBytes += bytes;
  }

  readonly greet = (headers?: CallHeaders): void => this.exchange.begin(headers);

  received(message: Buffer): void {
    if (this.#request === undefined) this.#request = message;
    else this.garbled(notOne("several"));
  }

  inputEnded(): void {
    if (this.#request === undefined) {
      this.garbled(notOne("none"));
    } else if (!this.exchange.isOver) void this.#answer(this.#request);
  }

  garbled(error: StatusError): void {
    this.exchange.fail(this.#endOf(error, this.path));
  }

  evicted(refusal: EngineError): void {
    if (this.#hasStarted) this.exchange.cutOff();
    else this.exchange.fail(this.#endOf(refusal, this.path));
  }

  broken(): void {
    this.#isBroken = true;
    this.#setLingering(this.#isAtWork);
    this.#abort?.abort(callerGone());
    this.#cancellation?.cancel(callerGone());
    this.#streamed?.stop();
    this.#onOver?.();
  }

  /** A call that is still at work after its stream has closed keeps counting against the limits. */
  #setLingering(isLingering: boolean): void {
    if (isLingering === this.#isLingering) return;
    this.#isLingering = isLingering;
    this.#connection.lingering += isLingering ? 1 : -1;
    const { bytes } = this.exchange.headers;
    if (isLingering) this.#setup.calls.hold(bytes);
    else this.#setup.calls.release(bytes);
  }

  async #answer(request: Buffer): Promise<void> {
    this.#hasStarted = true;
    this.#isAtWork = true;
    try {
      const { body, rest, leader } = await this.#serve(request, this);
      if (this.#isBroken) return;
      this.reserve(rest === undefined ? body.length : STREAMED_ANSWER_BYTES);
      if (rest === undefined) {
        this.exchange.send([body], this.#onOver);
      } else {
        this.#streamed = new StreamedAnswer(this.exchange);
        await this.#streamed.send(body, rest);
        this.#onOver?.();
      }
      this.exchange.end(leader === undefined ? undefined : leaderTrailers(leader));
    } catch (error) {
      this.#onOver?.();
      this.exchange.guard(() => this.exchange.fail(this.#endOf(error, this.path)));
    } finally {
      this.#connection.reservedBytes -= this.#reservedBytes;
      this.#request = undefined;
      this.#isAtWork = false;
      this.#setLingering(false);
    }
  }
}

class StreamCall extends CarriedCall implements ExchangeListener {
  readonly exchange: GrpcExchange;
  readonly caller: Caller;
  readonly connection: string;
  readonly #endOf: Method["endOf"];

  constructor(open: Open, setup: CallSetup, end: Method["endOf"], callConnection: CallConnection) {
    super();
    this.exchange = open(this);
    this.#endOf = end;
    this.connection = callConnection.name;
    this.caller = callerOf(setup, this.headers, callConnection);
  }

  get path(): string {
    return this.exchange.headers.path;
  }

  get authority(): string {
    return this.exchange.headers.authority;
  }

  get headers(): ReceivedHeaders {
    return this.exchange.headers;
  }

  readonly greet = (headers?: CallHeaders): void => this.exchange.begin(headers);

  setPaused(paused: boolean): void {
    this.exchange.setPaused(paused);
  }

  hurry(): void {
    this.exchange.hurry();
  }

  lend(): void {
    this.exchange.lend();
  }

  compress(): void {
    this.exchange.compress();
  }

  acceptAnySize(): void {
    this.exchange.acceptAnySize();
  }

  sendPieces(pieces: readonly Uint8Array[], taken?: () => void): void {
    if (!this.isOver) this.exchange.send(pieces, taken);
  }

  garbled(error: StatusError): void {
    this.end(error);
  }

  /** Earlier messages may have taken effect, so abort the call instead of rejecting it. */
  evicted(): void {
    this.drop();
  }

  broken(): void {
    this.over();
  }

  protected write(message: Uint8Array, taken: (() => void) | undefined): void {
    this.exchange.send([message], taken);
  }

  protected finish(error: unknown): void {
    if (error === undefined) this.exchange.end();
    else this.exchange.fail(this.#endOf(error, this.path));
  }

  protected abandon(): void {
    this.exchange.cutOff();
  }
}

function notOne(got: string): StatusError {
  return new StatusError("UNIMPLEMENTED", `this method takes one message, but got ${got}`);
}
