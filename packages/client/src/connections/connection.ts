import { session } from "@d-engine/proto";
import type { NodeChannel } from "@d-engine/rpc";
import { pathOf } from "@d-engine/rpc";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportRequest,
  TransportStreamInputs,
  TransportStreamKind,
  TransportStreamMessages,
  TransportStreamOptions,
} from "../protocol/client-transport.js";
import type { ConnectionPorts } from "./connection-ports.js";
import type { NodeWay } from "./contract/own-services.js";
import { startWatches, type WatchInbound } from "./contract/start-watches.js";
import { UnaryCalls } from "./contract/unary-calls.js";
import { type Credentials, headersOf, lacksToken } from "./credentials.js";
import type { InboundStream } from "./inbound-stream.js";
import { SessionLink } from "./operations/session-link.js";
import { PROXY_LIMITS } from "./request-limits.js";
import { StaleConnectionDetector } from "./stale-connection-detector.js";
import { startStream } from "./start-stream.js";

/**
 * Bounds of the connections to nodes, and who makes them.
 * @internal
 */
export interface ConnectionOptions {
  /** Milliseconds that a connection may take to come about, and a session to be greeted. */
  readonly connectTimeoutMs: number;
  /** Bytes of the largest answer that is read. */
  readonly answerBytesMax: number;
  /** Whether sessions are used where the node has them. */
  readonly session: boolean;
  /** Milliseconds without a byte from a node that owes answers in a session, after which it is broken. */
  readonly silenceTimeoutMs: number;
  /** Who the client is, where it says so. */
  readonly credentials?: Credentials | undefined;
}

/** Sessions that nobody uses are closed after this: an open one keeps the process running. */
const sessionIdleTimeoutMs = 2_000;

const sessionPath = pathOf(session.SessionService.method.session);

/**
 * One channel to one node. Connects when first needed and again after it broke. A call is made
 * only on a channel that is up, so that "could not connect" (no effect) and "broke on the way"
 * (perhaps executed) stay apart. Operations go through a session where the node has them.
 */
export class Connection {
  readonly #address: string;
  readonly #options: ConnectionOptions;
  readonly #ports: ConnectionPorts;
  readonly #sessions: SessionLink;
  /** What the session in use was opened with. */
  #sessionToken: string | undefined;
  readonly #channel: NodeChannel;
  readonly #way: NodeWay;
  readonly #unaryCalls: UnaryCalls;
  readonly #deadEnd = new StaleConnectionDetector();
  #callsInFlight = 0;

  constructor(address: string, options: ConnectionOptions, ports: ConnectionPorts) {
    this.#address = address;
    this.#options = options;
    this.#ports = ports;
    this.#channel = ports.openChannel(address);
    this.#way = {
      channel: this.#channel,
      address,
      clock: ports.clock,
      headers: () => headersOf(options.credentials?.token),
    };
    this.#unaryCalls = new UnaryCalls(this.#way);
    this.#sessions = new SessionLink({
      address,
      open: (listener, greeted) => {
        this.#sessionToken = options.credentials?.token;
        const headers = headersOf(this.#sessionToken);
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
        idleTimeoutMs: sessionIdleTimeoutMs,
        answerBytesMax: options.answerBytesMax,
        requestLimits: ports.requestLimits ?? PROXY_LIMITS,
      },
      elsewhere: (request, options) => this.#unary(request, options),
      onSilent: () => this.#renew(),
    });
  }

  get bytesReceived(): number | undefined {
    return this.#channel.bytesReceived;
  }

  /** Whether a call would be sent at once; begins to connect if not. */
  get isUp(): boolean {
    return this.#channel.isUp;
  }

  get isIdle(): boolean {
    return this.#callsInFlight === 0 && this.#sessions.isIdle;
  }

  /** Begins to connect, for whoever calls next. */
  prepare(): void {
    void this.#channel.isUp; // which begins to connect
  }

  /** The node has not served a call or a watch. */
  unserved(): void {
    this.#deadEnd.unserved(this.#ports.clock.nowMs());
  }

  /** Not while anything is under way, whose outcome would become unknown. */
  #leaveDeadEnd(): void {
    if (!this.#deadEnd.isReached || !this.isIdle || !this.isUp) return;
    this.#deadEnd.left();
    this.#sessions.replace();
    this.#channel.renew();
  }

  /** Makes one attempt, or another with a new token when that is what it lacked. Never rejects. */
  call(request: TransportRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    this.#leaveDeadEnd();
    const { credentials } = this.#options;
    if (credentials === undefined) return this.#attempt(request, options);
    return this.#attemptAs(credentials, request, options);
  }

  /**
   * Gets a token where the node wants one. Resolves with why it gave none.
   */
  authenticate(timeoutMs: number): Promise<TransportFailure | undefined> {
    const { credentials } = this.#options;
    // One that was given is shown with the first call.
    if (credentials === undefined || credentials.token !== undefined) {
      return Promise.resolve(undefined);
    }
    const nothingGiven: TransportFailure = {
      kind: "refused",
      code: "UNAUTHENTICATED",
      message: `${this.#address}: there is no user to sign in`,
    };
    return this.#renewed(credentials, undefined, nothingGiven, { timeoutMs });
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
    const rest = leftOf(options, deadlineMs - clock.nowMs());
    const isStale = this.#options.session && this.#sessionToken !== used;
    const failure = isStale
      ? undefined
      : await this.#renewed(credentials, used, answer.failure, rest);
    if (failure !== undefined) return { kind: "failed", failure };
    this.#sessions.replace();
    return await this.#attempt(request, leftOf(options, deadlineMs - clock.nowMs()));
  }

  /** Resolves with why there is no other token than the one that was refused. */
  async #renewed(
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
    const useSession = this.#options.session && request.kind !== "metadata";
    // A session that is there says by itself when the channel is not: no look at that is needed.
    if (!useSession || !this.#sessions.takesCalls) return this.#connectAndCall(request, options);
    if (options.signal?.aborted) return Promise.resolve(this.#abortedBefore());
    return this.#sessions.call(request, options);
  }

  /** Connects if need be, and feeds `stream` from then on until it ends. */
  open<Kind extends TransportStreamKind>(
    { kind }: { readonly kind: Kind },
    { timeoutMs, revisionNow }: TransportStreamOptions,
    stream: InboundStream<TransportStreamMessages[Kind], TransportStreamInputs[Kind]>,
  ): void {
    this.#leaveDeadEnd();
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
        // Not for good: the next attempt asks for the token again.
        stream.ended({ kind: "unreachable", message: unusable.message });
        return;
      }
      const start = {
        kind,
        address: this.#address,
        headers: headersOf(token),
        review: (failure: TransportFailure) => this.#reviewed(token, failure, timeoutMs),
      };
      if (kind !== "watch" || revisionNow === undefined) {
        startStream<Kind>(this.#channel, start, stream);
        return;
      }
      // Of the kind that was just looked at, which the compiler cannot see through the parameter.
      const watches = stream as unknown as WatchInbound;
      startWatches(this.#way, { ...start, kind, revisionNow }, watches);
    });
  }

  /** A stream that only lacked a token is as good as one that broke: the next one has it. */
  async #reviewed(
    token: string | undefined,
    failure: TransportFailure,
    timeoutMs: number,
  ): Promise<TransportFailure> {
    const { credentials } = this.#options;
    if (credentials === undefined || !lacksToken(failure)) return failure;
    const renewal = await this.#renewed(credentials, token, failure, { timeoutMs });
    return renewal ?? { kind: "lost", message: failure.message };
  }

  close(): void {
    this.#sessions.close();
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
      const rest = leftOf(options, deadlineMs - clock.nowMs());
      if (this.#options.session && request.kind !== "metadata") {
        return await this.#sessions.call(request, rest);
      }
      return await this.#unary(request, rest);
    } finally {
      this.#callsInFlight -= 1;
    }
  }

  /** The channel carries nothing although it is up: what is under way ends there, the rest here. */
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

/** The same bounds, later. */
function leftOf(options: TransportCallOptions, leftMs: number): TransportCallOptions {
  const { timeoutMs, arrivalTimeoutMs } = options;
  const rest = { ...options, timeoutMs: Math.max(1, leftMs) };
  if (arrivalTimeoutMs === undefined) return rest;
  return { ...rest, arrivalTimeoutMs: rest.timeoutMs + arrivalTimeoutMs - timeoutMs };
}

function failed(kind: "unreachable" | "aborted", message: string): TransportAnswer {
  return { kind: "failed", failure: { kind, message } };
}
