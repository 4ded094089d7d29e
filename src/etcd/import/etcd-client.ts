import { EngineError, type EngineErrorCode, isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { InboundStream } from "../../client/connections/inbound-stream.ts";
import { Auth, KV } from "../../wire/proto/etcd.ts";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "../../wire/proto/index.ts";
import { CALL_STATUS, callStatusName } from "../../wire/rpc/call-status.ts";
import type { CallEnd, CallHeaders, NodeChannel } from "../../wire/rpc/call-types.ts";

/** A method of an etcd service. */
export interface Method<Request extends DescMessage, Response extends DescMessage> {
  readonly name: string;
  readonly parent: { readonly typeName: string };
  readonly input: Request;
  readonly output: Response;
  readonly methodKind: string;
}

export interface EtcdClientSetup {
  /** The server's name in error messages, such as `etcd`. */
  readonly name: string;
  /** The client uses one endpoint at a time and fails over to the next. */
  readonly endpoints: readonly string[];
  readonly openChannel: (endpoint: string) => NodeChannel;
  readonly clock: Clock;
  /** Credentials, if the server requires authentication. */
  readonly user?: { readonly name: string; readonly password: string } | undefined;
}

/** The responses of a streaming call, in order. */
export type Messages<Request extends DescMessage, Response extends DescMessage> = InboundStream<
  MessageShape<Response>,
  MessageInitShape<Request>
>;

const answerTimeoutMs = 10_000;
const connectTimeoutMs = 2_000;
/** Logins per call, for a token that is outdated again before it is used. */
const loginsMax = 3;
/**
 * The token has expired, is a JWT from before the last change of users, or is missing because
 * authentication was off at the last login.
 */
const staleToken =
  /invalid auth token|revision (?:of auth store|in header) is old|user name is empty/;

/** etcd's notation for the range of all keys. */
export const everyKey = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/** A minimal client for any server that implements the etcd API. */
export class EtcdClient {
  readonly #setup: EtcdClientSetup;
  readonly #channels = new Map<string, NodeChannel>();
  /** Index of the endpoint to use next. */
  #at = 0;
  #token: Promise<string> | undefined;

  constructor(setup: EtcdClientSetup) {
    this.#setup = setup;
  }

  /**
   * Makes a unary call and resolves with the response.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` if the call can be retried (it may have taken effect,
   *   and the retry uses another endpoint); also `COMPACTED`, `PERMISSION_DENIED`,
   *   `UNAUTHENTICATED`, `INVALID_REQUEST`
   */
  async ask<Request extends DescMessage, Response extends DescMessage>(
    method: Method<Request, Response>,
    request: MessageInitShape<Request>,
  ): Promise<MessageShape<Response>> {
    for (let logins = 1; ; logins++) {
      try {
        return await this.#ask(method, request, await this.#headers());
      } catch (error) {
        // A call that was refused for its token had no effect.
        const isStale = isEngineError(error) && this.dropStaleToken(error.message);
        if (!isStale || logins === loginsMax) throw error;
      }
    }
  }

  /**
   * Returns whether etcd's error text means that a new login may help. If so, the next call logs in
   * again.
   */
  dropStaleToken(text: string): boolean {
    if (this.#setup.user === undefined || !staleToken.test(text)) return false;
    this.#token = undefined;
    return true;
  }

  async #ask<Request extends DescMessage, Response extends DescMessage>(
    method: Method<Request, Response>,
    request: MessageInitShape<Request>,
    headers: CallHeaders,
  ): Promise<MessageShape<Response>> {
    const { input, output } = method;
    const { channel, at } = await this.#connected();
    const bytes = toBinary(input, create(input, request));
    const call = { path: pathOf(method), timeoutMs: answerTimeoutMs, headers };
    const end = await new Promise<Uint8Array | CallEnd>((resolve) => {
      channel.ask(call, bytes, (answer) => {
        resolve(answer instanceof Uint8Array ? Uint8Array.from(answer) : answer);
      });
    });
    if (end instanceof Uint8Array) return fromBinary(output, end);
    throw this.#failure(end, at);
  }

  /** Returns the latest revision, which includes all previously acknowledged writes. */
  async revision(): Promise<number> {
    const { header } = await this.ask(KV.method.range, { ...everyKey, countOnly: true, limit: 1n });
    return Number(header?.revision ?? 0n);
  }

  async clusterId(): Promise<bigint> {
    const { header } = await this.ask(KV.method.range, { ...everyKey, countOnly: true, limit: 1n });
    return header?.clusterId ?? 0n;
  }

  /** Opens a stream. It fails with the same error codes as a unary call. */
  async open<Request extends DescMessage, Response extends DescMessage>(
    method: Method<Request, Response>,
  ): Promise<Messages<Request, Response>> {
    const { input, output } = method;
    const headers = await this.#headers();
    const { channel, at } = await this.#connected();
    const { clock } = this.#setup;
    const messages: Messages<Request, Response> = new InboundStream({
      address: this.#setup.name,
      clock,
      timeoutMs: answerTimeoutMs,
    });
    const call = channel.open(
      { path: pathOf(method), headers },
      {
        received: (bytes) =>
          messages.received(fromBinary(output, Uint8Array.from(bytes)), bytes.length),
        ended: (end) => {
          // The stream completed normally, so report it like a local cancel.
          if (end.code === CALL_STATUS.OK) return messages.ended({ kind: "aborted", message: "" });
          const { code, message } = this.#failure(end, at);
          const isLost = code === "CLUSTER_UNAVAILABLE";
          messages.ended(isLost ? { kind: "lost", message } : { kind: "refused", code, message });
        },
      },
    );
    messages.from({
      send: (request) => {
        call.send(toBinary(input, create(input, request)));
        // The server responds only after the request side is closed.
        if (method.methodKind === "server_streaming") call.end();
      },
      pause: () => call.pause(),
      resume: () => call.resume(),
      cancel: () => call.cancel(),
    });
    return messages;
  }

  /** Converts a call's final status to an error, and fails over if the endpoint is unavailable. */
  #failure({ code: status, details }: CallEnd, at: number): EngineError {
    const isStale = this.dropStaleToken(details);
    const code = (isStale ? undefined : codeByStatus.get(status)) ?? "CLUSTER_UNAVAILABLE";
    if (code === "CLUSTER_UNAVAILABLE") this.#failOver(at);
    const told = details === "" ? callStatusName(status) : details;
    const isOther = status === CALL_STATUS.UNIMPLEMENTED;
    const reason = isOther ? `${told}; does it serve the etcd API? (--etcd true)` : told;
    return new EngineError(code, `${this.#setup.name} returned an error: ${reason}`);
  }

  close(): void {
    for (const channel of this.#channels.values()) channel.close();
  }

  /** Switches to the next endpoint. Concurrent failures on one endpoint switch only once. */
  #failOver(at: number): void {
    if (this.#at === at) this.#at += 1;
  }

  async #headers(): Promise<CallHeaders> {
    const { user } = this.#setup;
    if (user === undefined) return {};
    this.#token ??= this.#logIn(user);
    try {
      const token = await this.#token;
      return token === "" ? {} : { token };
    } catch (error) {
      this.#token = undefined;
      throw error;
    }
  }

  async #logIn(user: { readonly name: string; readonly password: string }): Promise<string> {
    try {
      const { token } = await this.#ask(Auth.method.authenticate, user, {});
      return token;
    } catch (error) {
      // With authentication off, no token is needed.
      if (isEngineError(error) && /authentication is not enabled/.test(error.message)) return "";
      throw error;
    }
  }

  async #connected(): Promise<{ readonly channel: NodeChannel; readonly at: number }> {
    const { endpoints, name, openChannel } = this.#setup;
    const first = this.#at;
    let reason = "";
    for (let at = first; at < first + endpoints.length; at++) {
      const endpoint = endpoints[at % endpoints.length]!;
      const channel = this.#channels.get(endpoint) ?? openChannel(endpoint);
      this.#channels.set(endpoint, channel);
      if (channel.isUp || (await channel.becomesUp(connectTimeoutMs))) return { channel, at };
      reason = await channel.noConnection();
      this.#failOver(at);
    }
    const message = `cannot reach ${name} at ${endpoints.join(", ")}: ${reason}`;
    throw new EngineError("CLUSTER_UNAVAILABLE", message);
  }
}

/** gRPC statuses that indicate a problem with the request, not the endpoint. */
const codeByStatus: ReadonlyMap<number, EngineErrorCode> = new Map<number, EngineErrorCode>([
  [CALL_STATUS.INVALID_ARGUMENT, "INVALID_REQUEST"],
  [CALL_STATUS.NOT_FOUND, "INVALID_REQUEST"],
  [CALL_STATUS.FAILED_PRECONDITION, "INVALID_REQUEST"],
  [CALL_STATUS.OUT_OF_RANGE, "COMPACTED"],
  [CALL_STATUS.UNIMPLEMENTED, "UNIMPLEMENTED"],
  [CALL_STATUS.PERMISSION_DENIED, "PERMISSION_DENIED"],
  [CALL_STATUS.UNAUTHENTICATED, "UNAUTHENTICATED"],
]);

function pathOf({ parent, name }: Method<DescMessage, DescMessage>): string {
  return `/${parent.typeName}/${name}`;
}
