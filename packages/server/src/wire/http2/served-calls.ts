import {
  type CallHeaders,
  type Http2Stream,
  pathOf,
  type ReceivedHeaders,
  type StreamListener,
} from "@d-engine/client";
import { EngineError } from "@d-engine/core";
import {
  type BugListener,
  type Caller,
  Cancellation,
  CarriedCall,
  endOf,
  isAnswer,
  leaderTrailers,
  type ServedEnd,
  type ServedService,
  type ServeStream,
  type ServeUnary,
  StatusError,
  type UnaryRequest,
} from "@d-engine/node";
import type { Callers } from "../../auth/callers.js";
import type { AnsweredCall, AnswerRoom } from "../answer-room.js";
import { type ExchangeListener, GrpcExchange } from "./grpc-exchange.js";
import type { RequestHeaders } from "./request-headers.js";

/** What every call is served with. */
export interface CallSetup {
  readonly callers: Pick<Callers, "of">;
  readonly room: AnswerRoom;
  readonly onBug: BugListener;
  readonly requestBytesMax: number;
}

/** A connection, as its calls know it. */
export interface CallPlace {
  /** Tells connections apart. */
  readonly name: string;
  /** Calls that are worked on although their callers are gone. */
  lingering: number;
}

interface Method {
  readonly unary: ServeUnary | undefined;
  readonly stream: ServeStream | undefined;
  readonly endOf: (error: unknown, path: string) => ServedEnd;
}

/** Finds out what serves a call, and serves it. */
export class ServedCalls {
  readonly #setup: CallSetup;
  readonly #methods = new Map<string, Method>();

  constructor(services: readonly ServedService[], setup: CallSetup) {
    this.#setup = setup;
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

  /** Takes up the request on a new stream. */
  open(stream: Http2Stream, headers: RequestHeaders, place: CallPlace): StreamListener {
    const refusal = refusalOf(headers);
    const method = this.#methods.get(headers.path);
    const { requestBytesMax } = this.#setup;
    const exchange = (listener: ExchangeListener): GrpcExchange =>
      new GrpcExchange(stream, headers, requestBytesMax, listener);
    if (refusal === undefined && method?.unary !== undefined) {
      return new UnaryCall(exchange, method.unary, method.endOf, this.#setup, place).exchange;
    }
    if (refusal === undefined && method?.stream !== undefined) {
      const call = new StreamCall(exchange, this.#setup, method.endOf, place);
      call.begin(method.stream);
      return call.exchange;
    }
    const refused = exchange(nobody);
    const message = `this node has no method ${headers.path}`;
    refused.fail(endOf(refusal ?? new StatusError("UNIMPLEMENTED", message)));
    return refused;
  }
}

const nobody: ExchangeListener = {
  received: () => undefined,
  inputEnded: () => undefined,
  garbled: () => undefined,
  broken: () => undefined,
};

function refusalOf({ isTooLarge, method, contentType }: RequestHeaders): StatusError | undefined {
  if (isTooLarge) {
    return new StatusError("RESOURCE_EXHAUSTED", "the call has more headers than headerBytesMax");
  }
  if (method !== "POST" || !contentType.startsWith("application/grpc")) {
    const message = `a call is a POST of application/grpc, got ${method} of ${contentType || "nothing"}`;
    return new StatusError("INTERNAL", message);
  }
  return undefined;
}

type Open = (listener: ExchangeListener) => GrpcExchange;

/** A call with one request and one answer. */
class UnaryCall implements UnaryRequest, ExchangeListener, AnsweredCall {
  readonly exchange: GrpcExchange;
  readonly caller: Caller;
  readonly #serve: ServeUnary;
  readonly #endOf: Method["endOf"];
  readonly #setup: CallSetup;
  readonly #place: CallPlace;
  #request: Buffer | undefined;
  #abort: AbortController | undefined;
  #cancellation: Cancellation | undefined;
  #isBroken = false;
  #isAtWork = false;
  #onOver: (() => void) | undefined;

  constructor(
    open: Open,
    serve: ServeUnary,
    end: Method["endOf"],
    setup: CallSetup,
    place: CallPlace,
  ) {
    this.exchange = open(this);
    this.#serve = serve;
    this.#endOf = end;
    this.#setup = setup;
    this.#place = place;
    this.caller = setup.callers.of(this.headers);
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
    return this.#place.name;
  }

  onOver(over: () => void): void {
    this.#onOver = over;
  }

  cutOff(): void {
    this.exchange.cutOff();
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

  broken(): void {
    this.#isBroken = true;
    if (this.#isAtWork) this.#place.lingering += 1;
    this.#abort?.abort(callerGone());
    this.#cancellation?.cancel(callerGone());
    this.#onOver?.();
  }

  async #answer(request: Buffer): Promise<void> {
    this.#isAtWork = true;
    try {
      const { body, leader } = await this.#serve(request, this);
      if (this.#isBroken) return;
      this.#setup.room.take(this, body.length);
      this.exchange.send([body], this.#onOver);
      this.exchange.end(leader === undefined ? undefined : leaderTrailers(leader));
    } catch (error) {
      this.exchange.fail(this.#endOf(error, this.path));
    } finally {
      this.#isAtWork = false;
      if (this.#isBroken) this.#place.lingering -= 1;
    }
  }
}

/** A call in which messages go on. */
class StreamCall extends CarriedCall implements ExchangeListener {
  readonly exchange: GrpcExchange;
  readonly caller: Caller;
  readonly connection: string;
  readonly #endOf: Method["endOf"];

  constructor(open: Open, setup: CallSetup, end: Method["endOf"], place: CallPlace) {
    super();
    this.exchange = open(this);
    this.#endOf = end;
    this.connection = place.name;
    this.caller = setup.callers.of(this.headers);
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

  sendPieces(pieces: readonly Uint8Array[], taken?: () => void): void {
    if (!this.isOver) this.exchange.send(pieces, taken);
  }

  garbled(error: StatusError): void {
    this.end(error);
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
  return new StatusError("UNIMPLEMENTED", `this method takes one message, and got ${got}`);
}

function callerGone(): EngineError {
  return new EngineError("OUTCOME_UNKNOWN", "the caller canceled, or its deadline passed");
}
