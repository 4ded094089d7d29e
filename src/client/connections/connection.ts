import { session } from "../../wire/proto/index.ts";
import type { NodeChannel } from "../../wire/rpc/call-types.ts";
import { pathOf } from "../../wire/rpc/method-path.ts";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportRequest,
  TransportStreamInputs,
  TransportStreamKind,
  TransportStreamMessages,
  TransportStreamOptions,
} from "../protocol/client-transport.ts";
import type { WatchInput, WatchOutput } from "../protocol/watch-messages.ts";
import type { ConnectionPorts } from "./connection-ports.ts";
import { ContractWatches } from "./contract/contract-watches.ts";
import type { CallTarget } from "./contract/own-services.ts";
import { UnaryCalls } from "./contract/unary-calls.ts";
import { type Credentials, headersOf, lacksToken } from "./credentials.ts";
import type { InboundStream } from "./inbound-stream.ts";
import { OperationLink } from "./operations/operation-link.ts";
import { PROXY_LIMITS } from "./request-limits.ts";
import { StaleConnectionDetector } from "./stale-connection-detector.ts";
import { type StreamStart, startStream } from "./start-stream.ts";

/** Limits and credentials for connections to nodes. @internal */
export interface ConnectionOptions {
  /** Timeout for connecting, and for the handshake of an operation stream. */
  readonly connectTimeoutMs: number;
  /** Maximum response size. */
  readonly answerBytesMax: number;
  /** Whether to use operation streams with nodes that support them. */
  readonly session: boolean;
  /** How long a node with pending calls may send nothing before its operation stream is reset. */
  readonly silenceTimeoutMs: number;
  /** The client's credentials, if it authenticates. */
  readonly credentials?: Credentials | undefined;
}

/** Idle operation streams are closed after this long, because they keep the process alive. */
const streamIdleTimeoutMs = 2_000;

const sessionPath = pathOf(session.SessionService.method.session);

/**
 * A channel to one node that connects lazily and reconnects automatically. Calls are sent only
 * while the channel is up, which keeps "could not connect" (no effect) distinct from "connection
 * lost" (possibly applied). Uses an operation stream if the node supports it.
 */
export class Connection {
  readonly #address: string;
  readonly #options: ConnectionOptions;
  readonly #ports: ConnectionPorts;
  readonly #operations: OperationLink;
  /** The token that the current operation stream was opened with. */
  #streamToken: string | undefined;
  readonly #channel: NodeChannel;
  readonly #target: CallTarget;
  readonly #unaryCalls: UnaryCalls;
  readonly #staleness = new StaleConnectionDetector();
  #callsInFlight = 0;

  constructor(address: string, options: ConnectionOptions, ports: ConnectionPorts) {
    this.#address = address;
    this.#options = options;
    this.#ports = ports;
    this.#channel = ports.openChannel(address);
    this.#target = {
      channel: this.#channel,
      address,
      clock: ports.clock,
      headers: () => headersOf(options.credentials?.token),
    };
    this.#unaryCalls = new UnaryCalls(this.#target);
    this.#operations = new OperationLink({
      address,
      open: (listener, greeted) => {
        this.#streamToken = options.credentials?.token;
        const headers = headersOf(this.#streamToken);
        return this.#channel.open(
          { path: sessionPath, headers, isGathered: true, greeted },
          listener,
        );
      },
      bytesReceived: () => this.#channel.bytesReceived,
      clock: ports.clock,
      random: ports.random,
      options: {
        helloTimeoutMs: options.connectTimeoutMs,
        silenceTimeoutMs: options.silenceTimeoutMs,
        idleTimeoutMs: streamIdleTimeoutMs,
        answerBytesMax: options.answerBytesMax,
        requestLimits: ports.requestLimits ?? PROXY_LIMITS,
      },
      callUnary: (request, options) => this.#unary(request, options),
      onSilent: () => this.#renew(),
    });
  }

  get bytesReceived(): number | undefined {
    return this.#channel.bytesReceived;
  }

  /** Whether a call would be sent immediately. Starts connecting if not. */
  get isUp(): boolean {
    return this.#channel.isUp;
  }

  get isIdle(): boolean {
    return this.#callsInFlight === 0 && this.#operations.isIdle;
  }

  /** Starts connecting ahead of the next call. */
  prepare(): void {
    void this.#channel.isUp; // reading `isUp` starts connecting
  }

  /** Records that the node failed to serve a call or watch. */
  unserved(): void {
    this.#staleness.unserved(this.#ports.clock.nowMs());
  }

  /** Replaces a stale connection, but only when it is idle, so that no call loses its response. */
  #reconnectIfStale(): void {
    if (!this.#staleness.isStale || !this.isIdle || !this.isUp) return;
    this.#staleness.reset();
    this.#operations.replace();
    this.#channel.renew();
  }

  /** Sends the request, retrying once with a new token if unauthenticated. Never rejects. */
  call(request: TransportRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    this.#reconnectIfStale();
    const { credentials } = this.#options;
    if (credentials === undefined) return this.#attempt(request, options);
    return this.#attemptAs(credentials, request, options);
  }

  /** Obtains a token if the node requires one. Resolves to the failure, if any. */
  authenticate(timeoutMs: number): Promise<TransportFailure | undefined> {
    const { credentials } = this.#options;
    // An existing token is sent with the first call.
    if (credentials === undefined || credentials.token !== undefined) {
      return Promise.resolve(undefined);
    }
    const nothingGiven: TransportFailure = {
      kind: "refused",
      code: "UNAUTHENTICATED",
      message: `${this.#address}: no user is configured for authentication`,
    };
    return this.#renewToken(credentials, undefined, nothingGiven, { timeoutMs });
  }

  async #attemptAs(
    credentials: Credentials,
    request: TransportRequest,
    options: TransportCallOptions,
  ): Promise<TransportAnswer> {
    const { clock } = this.#ports;
    const deadlineMs = clock.nowMs() + options.timeoutMs;
    const used = credentials.token;
    const { unusable } = credentials;
    if (unusable !== undefined) return { kind: "failed", failure: unusable };
    const answer = await this.#attempt(request, options);
    if (answer.kind === "answered" || !lacksToken(answer.failure)) return answer;
    const rest = withRemainingTime(options, deadlineMs - clock.nowMs());
    const isStale = this.#options.session && this.#streamToken !== used;
    const failure = isStale
      ? undefined
      : await this.#renewToken(credentials, used, answer.failure, rest);
    if (failure !== undefined) return { kind: "failed", failure: credentials.reported(failure) };
    this.#operations.replace();
    const last = await this.#attempt(
      request,
      withRemainingTime(options, deadlineMs - clock.nowMs()),
    );
    return last.kind === "answered"
      ? last
      : { ...last, failure: credentials.reported(last.failure) };
  }

  /** Replaces a rejected token. Resolves to the failure if no new token is available. */
  async #renewToken(
    credentials: Credentials,
    refused: string | undefined,
    refusal: TransportFailure,
    { timeoutMs, signal }: TransportCallOptions,
  ): Promise<TransportFailure | undefined> {
    const channel = this.#channel;
    const address = this.#address;
    const { clock } = this.#ports;
    this.#callsInFlight += 1;
    try {
      const source = { channel, address, clock, timeoutMs, signal };
      return await credentials.renew(refused, refusal, source);
    } finally {
      this.#callsInFlight -= 1;
    }
  }

  #attempt(request: TransportRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    const useStream = this.#options.session && request.kind !== "metadata";
    // An open operation stream detects a dead channel itself, so skip the connectivity check.
    if (!useStream || !this.#operations.takesCalls) return this.#connectAndCall(request, options);
    if (options.signal?.aborted) return Promise.resolve(this.#abortedBefore());
    return this.#operations.call(request, options);
  }

  /** Connects if necessary, then feeds `stream` until it ends. */
  open<Kind extends TransportStreamKind>(
    { kind }: { readonly kind: Kind },
    { timeoutMs, revisionNow }: TransportStreamOptions,
    stream: InboundStream<TransportStreamMessages[Kind], TransportStreamInputs[Kind]>,
  ): void {
    this.#reconnectIfStale();
    this.#callsInFlight += 1;
    stream.whenEnded(() => {
      this.#callsInFlight -= 1;
    });
    void this.#becomesUp(timeoutMs).then(async (isUp) => {
      if (!isUp) {
        stream.ended({ kind: "unreachable", message: await this.#channel.noConnection() });
        return;
      }
      const { credentials } = this.#options;
      const token = credentials?.token;
      const unusable = credentials?.unusable;
      if (unusable !== undefined) {
        // Report this as retryable: the next attempt calls the token function again.
        stream.ended({ kind: "unreachable", message: unusable.message });
        return;
      }
      const start = {
        kind,
        address: this.#address,
        headers: headersOf(token),
        review: (failure: TransportFailure) => this.#reviewFailure(token, failure, timeoutMs),
      };
      if (kind !== "watch" || revisionNow === undefined) {
        startStream<Kind>(this.#channel, start, stream);
        return;
      }
      // `kind` was just checked, but the compiler cannot narrow the type parameter.
      const watches = stream as unknown as WatchInbound;
      startWatches(this.#target, { ...start, kind, revisionNow }, watches);
    });
  }

  /** After renewing a rejected token, reports the stream as lost so that it is reopened. */
  async #reviewFailure(
    token: string | undefined,
    failure: TransportFailure,
    timeoutMs: number,
  ): Promise<TransportFailure> {
    const { credentials } = this.#options;
    if (credentials === undefined || !lacksToken(failure)) return failure;
    const renewal = await this.#renewToken(credentials, token, failure, { timeoutMs });
    return renewal ?? { kind: "lost", message: failure.message };
  }

  close(): void {
    this.#operations.close();
    this.#channel.close();
  }

  async #connectAndCall(
    request: TransportRequest,
    options: TransportCallOptions,
  ): Promise<TransportAnswer> {
    const { clock } = this.#ports;
    const deadlineMs = clock.nowMs() + options.timeoutMs;
    this.#callsInFlight += 1;
    try {
      if (!this.#channel.isUp && !(await this.#becomesUp(options.timeoutMs))) {
        return failed("unreachable", await this.#channel.noConnection());
      }
      if (options.signal?.aborted) return this.#abortedBefore();
      const rest = withRemainingTime(options, deadlineMs - clock.nowMs());
      if (this.#options.session && request.kind !== "metadata") {
        return await this.#operations.call(request, rest);
      }
      return await this.#unary(request, rest);
    } finally {
      this.#callsInFlight -= 1;
    }
  }

  /** Replaces a connection that is up but silent. In-flight calls stay on the old one. */
  #renew(): void {
    this.#channel.renew();
    this.prepare();
  }

  #becomesUp(timeoutMs: number): Promise<boolean> {
    return this.#channel.becomesUp(Math.min(timeoutMs, this.#options.connectTimeoutMs));
  }

  async #unary(request: TransportRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    this.#callsInFlight += 1;
    try {
      return await this.#unaryCalls.call(request, options);
    } finally {
      this.#callsInFlight -= 1;
    }
  }

  #abortedBefore(): TransportAnswer {
    return failed("aborted", `${this.#address}: aborted before anything was sent`);
  }
}

/** Returns `options` with its timeouts reduced to the remaining time. */
function withRemainingTime(options: TransportCallOptions, leftMs: number): TransportCallOptions {
  const { timeoutMs, arrivalTimeoutMs } = options;
  const rest = { ...options, timeoutMs: Math.max(1, leftMs) };
  if (arrivalTimeoutMs === undefined) return rest;
  return { ...rest, arrivalTimeoutMs: rest.timeoutMs + arrivalTimeoutMs - timeoutMs };
}

function failed(kind: "unreachable" | "aborted", message: string): TransportAnswer {
  return { kind: "failed", failure: { kind, message } };
}

type WatchInbound = InboundStream<WatchOutput, WatchInput>;

/** Feeds a watch stream from `KvService`, falling back to the upstream d-engine `Watch` RPC. */
function startWatches(
  way: CallTarget,
  start: StreamStart<"watch"> & { readonly revisionNow: () => Promise<number> },
  stream: WatchInbound,
): void {
  const otherwise = (sent: readonly WatchInput[]): void => {
    if (stream.isOver) return;
    const watches = new ContractWatches({
      ...way,
      revisionNow: start.revisionNow,
      received: (output, bytes) => stream.received(output, bytes),
      ended: (failure) => stream.ended(failure),
    });
    stream.from(watches);
    for (const input of sent) watches.send(input);
  };
  startStream<"watch">(way.channel, { ...start, otherwise }, stream);
}
