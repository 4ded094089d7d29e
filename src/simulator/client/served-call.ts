import { EngineError } from "../../base/errors.ts";
import { ANONYMOUS } from "../../member/node/kv-node/caller.ts";
import { endOf } from "../../member/node/streams/call-end.ts";
import { CarriedCall } from "../../member/node/streams/carried-call.ts";
import {
  isAnswer,
  type ServedService,
  type ServeStream,
  type ServeUnary,
} from "../../member/node/streams/served-call.ts";
import type { CallEnd, CallHeaders, ReceivedHeaders } from "../../wire/rpc/call-types.ts";

/** The handlers of one gRPC method. */
export interface ServedMethod {
  readonly serve: ServeStream | undefined;
  readonly answer: ServeUnary | undefined;
  readonly ownCodes: boolean;
}

/** A node's methods, by path. */
export type ServedMethods = ReadonlyMap<string, ServedMethod>;

export function methodsOf(services: readonly ServedService[]): ServedMethods {
  const methods = services.flatMap(({ service, unary = {}, streams = {}, ownCodes = false }) =>
    service.methods.map(({ name }): [string, ServedMethod] => {
      const method = { serve: streams[name], answer: unary[name], ownCodes };
      return [`/${service.typeName}/${name}`, method];
    }),
  );
  return new Map(methods);
}

/** The node's view of the client. Everything sent to it arrives after the network delay. */
export interface ClientEnd {
  greeted(headers: ReceivedHeaders): void;
  received(message: Uint8Array, taken: (() => void) | undefined): void;
  ended(end: CallEnd): void;
}

export interface ServedCallSetup {
  readonly path: string;
  readonly headers: CallHeaders;
  readonly timeoutMs: number | undefined;
  readonly authority: string;
  /** Identifies the connection. */
  readonly connection: string;
  /** Looks up the method when the call arrives. */
  readonly method: () => ServedMethod | undefined;
  readonly client: ClientEnd;
  readonly onBug: (error: unknown) => void;
}

/** The node's end of a simulated call, which runs the production services. */
export class SimulatedServedCall extends CarriedCall {
  readonly path: string;
  readonly caller = ANONYMOUS;
  readonly authority: string;
  readonly connection: string;
  readonly headers: ReceivedHeaders;
  readonly #setup: ServedCallSetup;
  /** Deliveries buffered while the node is paused. */
  readonly #unread: (() => void)[] = [];
  #paused = false;

  constructor(setup: ServedCallSetup) {
    super();
    this.#setup = setup;
    this.path = setup.path;
    this.authority = setup.authority;
    this.connection = setup.connection;
    this.headers = receivedOf(setup.headers);
  }

  /** Dispatches the call on arrival. */
  start(): void {
    const { method, timeoutMs } = this.#setup;
    const { answer, serve } = method() ?? {};
    if (answer !== undefined) this.begin(unaryAsStream(answer, timeoutMs));
    else if (serve !== undefined) this.begin(serve);
    else this.end(new EngineError("UNIMPLEMENTED", `unknown method ${this.path}`));
  }

  /** Runs a delivery from the client, or buffers it while paused. */
  arrived(take: () => void): void {
    if (this.#paused) this.#unread.push(take);
    else take();
  }

  greet(headers: CallHeaders = {}): void {
    this.#setup.client.greeted(receivedOf(headers));
  }

  setPaused(paused: boolean): void {
    this.#paused = paused;
    while (!this.#paused) {
      const take = this.#unread.shift();
      if (take === undefined) return;
      take();
    }
  }

  protected write(message: Uint8Array, taken: (() => void) | undefined): void {
    this.#setup.client.received(message.slice(), taken);
  }

  protected finish(error: unknown): void {
    if (error === undefined) {
      this.#setup.client.ended({ code: 0, details: "", metadata: receivedOf({}) });
      return;
    }
    if (!isAnswer(error)) this.#setup.onBug(error);
    const { code, details, trailers } = endOf(error, this.#setup.method()?.ownCodes);
    this.#setup.client.ended({ code, details, metadata: receivedOf(trailers) });
  }

  protected abandon(): void {
    this.finish(new EngineError("CLOSED", "the node dropped the call"));
  }
}

/** Adapts a unary handler to a stream with one message in each direction. */
function unaryAsStream(answer: ServeUnary, timeoutMs: number | undefined): ServeStream {
  return (call) => {
    const gone = new AbortController();
    return {
      received: (request) => {
        const { path, caller, authority, headers } = call;
        const bounds = { signal: gone.signal, timeoutMs };
        const greet = (own?: CallHeaders): void => call.greet(own);
        const asked = { path, caller, authority, headers, ...bounds, greet };
        new Promise<Awaited<ReturnType<ServeUnary>>>((resolve) => resolve(answer(request, asked)))
          .then(({ body }) => {
            call.send(body);
            call.end();
          })
          .catch((error: unknown) => call.end(error));
      },
      inputEnded: () => undefined,
      closed: () => gone.abort(new EngineError("OUTCOME_UNKNOWN", "the caller is gone")),
    };
  };
}

function receivedOf(headers: CallHeaders): ReceivedHeaders {
  return { get: (name) => (headers[name] === undefined ? [] : [headers[name]]) };
}
