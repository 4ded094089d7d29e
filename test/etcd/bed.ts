import { type EtcdApi, etcdApi } from "../../src/etcd/index.ts";
import { resolved } from "../../src/member/node/driver/testing/outcome.ts";
import {
  type RunningKvNode,
  startLeader,
} from "../../src/member/node/driver/testing/start-kv-node.ts";
import { ANONYMOUS, type Caller, PROGRAM } from "../../src/member/node/kv-node/caller.ts";
import { MemberServices } from "../../src/member/node/services/member-services.ts";
import { type CallPassing, PASSED_HEADER } from "../../src/member/node/streams/call-passing.ts";
import { CarriedCall } from "../../src/member/node/streams/carried-call.ts";
import type { ServeHttp } from "../../src/member/node/streams/http-call.ts";
import { STREAM_DEFAULTS } from "../../src/member/node/streams/limits.ts";
import {
  type Answer,
  StatusError,
  type UnaryRequest,
  wholeBody,
} from "../../src/member/node/streams/served-call.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "../../src/wire/proto/index.ts";
import { callerOf, plainUsers } from "./plain-users.ts";

/** A method of an etcd service, with its request and response types. */
export interface Method<Request extends DescMessage, Response extends DescMessage> {
  readonly name: string;
  readonly parent: { readonly typeName: string };
  readonly input: Request;
  readonly output: Response;
}

/** The result of a request: a response, or etcd's status and error text. */
export type CallResult<Response extends DescMessage> =
  { readonly answer: MessageShape<Response> } | { readonly status: string; readonly text: string };

export interface HttpResult {
  readonly status: number;
  readonly text: string;
}

export interface Stream<Request extends DescMessage> {
  send(request: MessageInitShape<Request>): void;
  close(): void;
}

/** Any server that implements the etcd API. */
export interface EtcdLike {
  open<Request extends DescMessage, Response extends DescMessage>(
    method: Method<Request, Response>,
    received: (answer: MessageShape<Response>) => void,
  ): Stream<Request>;
  ask<Request extends DescMessage, Response extends DescMessage>(
    method: Method<Request, Response>,
    request: MessageInitShape<Request>,
  ): Promise<CallResult<Response>>;
}

/** The etcd services on a node with a virtual clock and no sockets. */
export class Bed implements EtcdLike {
  readonly running: RunningKvNode;
  readonly http: ServeHttp;
  /** The fields common to all HTTP calls. */
  readonly httpCall = {
    ...{ caller: PROGRAM, authority: "10.0.0.1:2379", connection: "1", query: "" },
    headers: { get: () => [] },
    signal: new AbortController().signal,
    reserve: () => undefined,
    setHeader: (_name: string, _value: string): void => undefined,
    drop: () => undefined,
  };
  /** While set, clients do not read, and the pending write callbacks collect here. */
  unread: (() => void)[] | undefined;
  /** While set, calls that other members forward to this one get no response. */
  isUnreachable = false;
  readonly #services: EtcdApi["services"];

  private constructor(running: RunningKvNode, members: Pick<CallPassing, "ask"> = noPeers) {
    this.running = running;
    const { node } = running;
    const ownAddress = () => "10.0.0.1:2379";
    const onBug = (error: unknown) => {
      throw error;
    };
    const { shared } = new MemberServices({
      ...{ node, clock: running.clock, limits: STREAM_DEFAULTS },
      ...{ ownAddress, onBug, watchMetrics: { watchesRefused: 0 } },
    });
    const users = plainUsers(node);
    const api = etcdApi({
      node,
      isSecure: false,
      ownAddress,
      streams: shared,
      members,
      users,
    });
    this.#services = api.services;
    this.http = api.http;
  }

  static async start(store = new KvStateMachine()): Promise<Bed> {
    return new Bed(await startLeader({ store }));
  }

  /** Creates one test bed per node. They forward calls to each other. */
  static ofCluster(nodes: readonly RunningKvNode[]): readonly Bed[] {
    const beds = nodes.map((running): Bed => {
      const at = (address: string) => {
        const { members } = running.node.driver.configuration;
        const id = members.find((member) => member.address === address)?.id;
        return beds.find((bed) => bed.running.node.identity.nodeId === id)!;
      };
      return new Bed(running, {
        ask: (address, request, call) => at(address).#passed(request, call),
      });
    });
    return beds;
  }

  /** Posts JSON and resolves to the response text, or to the first line of a stream. */
  async post(path: string, body: string): Promise<string> {
    return (await this.request("POST", path, Buffer.from(body), true)).text;
  }

  /** Makes an HTTP request and resolves to its response. */
  async request(
    method: string,
    path: string,
    body: Uint8Array,
    isFirstLineEnough = false,
  ): Promise<HttpResult> {
    const answering = new Promise<HttpResult>((resolve) => {
      let lines = "";
      const end = (): void => resolve({ status: 200, text: lines });
      this.http({
        ...{ ...this.httpCall, method, path, body, end },
        answer: (status, _contentType, text) => resolve({ status, text: `${text}` }),
        write: (_contentType, part, taken) => {
          lines += part;
          taken?.();
          if (isFirstLineEnough) end();
        },
      });
    });
    return await resolved(this.running.clock, answering);
  }

  async #passed(request: Uint8Array, call: UnaryRequest): Promise<Answer> {
    const [, service = "", name = ""] = call.path.split("/");
    const served = this.#services.find(({ service: { typeName } }) => typeName === service);
    const headers = { get: (header: string) => (header === PASSED_HEADER ? ["1"] : []) };
    const { path, caller, signal } = call;
    if (this.isUnreachable) return await new Promise<never>(() => undefined);
    const open = served?.streams?.[name];
    if (open !== undefined) {
      return await new Promise((resolve, reject) => {
        const stream = new BedCall((body) => resolve({ body }), caller);
        Object.assign(stream, { headers, failed: reject }).begin(open);
        stream.received(request);
        stream.inputEnded();
      });
    }
    const passed = new BedRequest({ path, caller, signal, headers });
    return { body: await wholeBody(await served!.unary![name]!(request, passed)) };
  }

  open<Request extends DescMessage, Response extends DescMessage>(
    { name, parent, input, output }: Method<Request, Response>,
    received: (answer: MessageShape<Response>) => void,
    { caller = PROGRAM, failed, headers }: OpenOptions = {},
  ): Stream<Request> {
    const served = this.#services.find(({ service }) => service.typeName === parent.typeName);
    const serve = served?.streams?.[name];
    if (serve === undefined) throw new Error(`${name} is not served`);
    const call = new BedCall((message, taken) => {
      received(fromBinary(output, message));
      if (this.unread === undefined) taken();
      else this.unread.push(taken);
    }, caller);
    call.path = `/${parent.typeName}/${name}`;
    if (failed !== undefined) call.failed = failed;
    if (headers !== undefined) call.headers = headers;
    call.begin(serve);
    return {
      send: (request) => call.received(toBinary(input, create(input, request))),
      close: () => call.over(),
    };
  }

  async ask<Request extends DescMessage, Response extends DescMessage>(
    method: Method<Request, Response>,
    request: MessageInitShape<Request>,
    caller?: Caller,
  ): Promise<CallResult<Response>> {
    return await resolved(this.running.clock, this.begin(method, request, { caller }));
  }

  /** Returns a client that sends this token, or none. */
  as(token: string | undefined): Pick<EtcdLike, "ask"> {
    const caller = token === undefined ? ANONYMOUS : callerOf(token);
    return { ask: (method, request) => this.ask(method, request, caller) };
  }

  /** Starts a request without advancing the clock. `signal` cancels it. */
  async begin<Request extends DescMessage, Response extends DescMessage>(
    { name, parent, input, output }: Method<Request, Response>,
    request: MessageInitShape<Request>,
    {
      caller = PROGRAM,
      signal = new AbortController().signal,
      headers = noHeaders,
    }: BeginOptions = {},
  ): Promise<CallResult<Response>> {
    const served = this.#services.find(({ service }) => service.typeName === parent.typeName);
    const serve = served?.unary?.[name];
    if (serve === undefined) throw new Error(`${name} is not served`);
    const bytes = toBinary(input, create(input, request));
    try {
      const path = `/${parent.typeName}/${name}`;
      const answer = await serve(bytes, new BedRequest({ path, caller, signal, headers }));
      return { answer: fromBinary(output, await wholeBody(answer)) };
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return { status: error.status, text: error.message };
    }
  }
}

const noHeaders: UnaryRequest["headers"] = { get: () => [] };

interface OpenOptions {
  readonly headers?: UnaryRequest["headers"];
  readonly caller?: Caller;
  /** Called if the stream ends with an error. If omitted, such an error fails the test. */
  readonly failed?: (error: unknown) => void;
}

interface BeginOptions {
  readonly headers?: UnaryRequest["headers"];
  readonly caller?: Caller | undefined;
  readonly signal?: AbortSignal | undefined;
}

const noPeers: Pick<CallPassing, "ask"> = {
  ask: () => Promise.reject(new Error("there is no other member")),
};

/** The server side of a stream. */
class BedCall extends CarriedCall {
  path = "/";
  readonly caller: Caller;
  readonly authority = "10.0.0.1:2379";
  readonly connection = "1";
  headers = noHeaders;
  readonly #received: (message: Uint8Array, taken: () => void) => void;

  constructor(received: (message: Uint8Array, taken: () => void) => void, caller: Caller) {
    super();
    this.#received = received;
    this.caller = caller;
  }

  failed = (error: unknown): void => {
    throw error;
  };

  greet(): void {
    // No client waits for the headers.
  }

  setPaused(): void {
    // Input only arrives when the test sends it.
  }

  protected write(message: Uint8Array, taken: () => void = () => undefined): void {
    this.#received(message, taken);
  }

  protected finish(error: unknown): void {
    if (error !== undefined) this.failed(error);
  }

  protected abandon(): void {
    throw new Error("dropped a client that was still reading");
  }
}

type Given = Pick<UnaryRequest, "path" | "caller" | "signal"> & Partial<UnaryRequest>;

/** A call whose fields are prototype getters, like those of the real transports. */
class BedRequest implements UnaryRequest {
  readonly #given: Given;

  constructor(given: Given) {
    this.#given = given;
  }

  get path(): string {
    return this.#given.path;
  }

  get caller(): Caller {
    return this.#given.caller;
  }

  get signal(): AbortSignal {
    return this.#given.signal;
  }

  get headers(): UnaryRequest["headers"] {
    return this.#given.headers ?? { get: () => [] };
  }

  get authority(): string {
    return "10.0.0.1:2379";
  }

  get timeoutMs(): undefined {
    return undefined;
  }

  greet(): void {
    // No client waits for the headers.
  }
}
