import { checkTimeout } from "../../../base/check-timeout.ts";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { CallHeaders, NodeChannel } from "../../../wire/rpc/call-types.ts";
import type { CallOptions } from "../../api/client-types.ts";
import { decideRetry, type OperationKind } from "../../api/retry.ts";
import type { ResolvedConnectOptions } from "../../connections/connect-options.ts";
import type { ConnectionPorts } from "../../connections/connection-ports.ts";
import { headersOf, lacksToken, type TokenSource } from "../../connections/credentials.ts";
import { askNode } from "../../protocol/ask-node.ts";
import type { TransportFailure } from "../../protocol/client-transport.ts";
import { LeaderCache, type Route } from "../../routing/leader-cache.ts";
import { errorOfFailure, finalError } from "../../routing/retrying-caller.ts";

export interface AdminCall<T> {
  readonly operation: OperationKind;
  readonly route: Route;
  readonly path: string;
  readonly body: Uint8Array;
  /** Decodes the response. Throws `EngineError` if it carries an error. */
  readonly decode: (body: Uint8Array) => T;
}

/** The properties that determine how a call is routed and retried. */
type CallKind = Pick<AdminCall<unknown>, "operation" | "route">;

/** Runs admin calls, following leader hints and retrying where that is safe. */
export class AdminCaller {
  readonly cache: LeaderCache;
  readonly #options: ResolvedConnectOptions;
  readonly #ports: ConnectionPorts;
  readonly #channels = new Map<string, NodeChannel>();
  #closed = false;

  /** `endpoints` replaces the fixed list in `options`, for a caller that knows the current members. */
  constructor(
    options: ResolvedConnectOptions,
    ports: ConnectionPorts,
    endpoints?: () => readonly string[],
  ) {
    this.#options = options;
    this.#ports = ports;
    // Start with the first endpoint, not a random one: operators put the intended node first.
    this.cache = new LeaderCache(options.endpoints, 0);
    if (endpoints !== undefined) this.cache.seedsFrom(endpoints);
  }

  run<T>(call: AdminCall<T>, options: CallOptions = {}): Promise<T> {
    return this.retrying(call, options, (address, remainingMs) =>
      this.#attempt(call, address, remainingMs, options.signal),
    );
  }

  /** Retries on the best known node until an attempt succeeds or cannot be retried. */
  async retrying<T>(
    call: CallKind,
    options: CallOptions,
    attemptAt: (address: string, remainingMs: number) => Promise<T>,
  ): Promise<T> {
    const { clock, random } = this.#ports;
    const { signal } = options;
    const timeoutMs = checkTimeout(options.timeoutMs ?? this.#options.timeoutMs);
    const deadline = clock.nowMs() + timeoutMs;
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted();
      const address = this.cache.pick(call.route);
      try {
        return await attemptAt(address, deadline - clock.nowMs());
      } catch (error) {
        signal?.throwIfAborted();
        if (!isEngineError(error)) throw error;
        this.learn(address, error);
        const remainingMs = deadline - clock.nowMs();
        const { operation } = call;
        const decision = decideRetry({
          operation,
          error,
          attempt,
          remainingMs,
          random: random.next(),
        });
        if (decision.kind === "giveUp") throw finalError(error, attempt, timeoutMs);
        await sleep(clock, decision.delayMs, { signal });
      }
    }
  }

  /** Returns a connected channel. Rejects with `CONNECTION_TIMEOUT` if it cannot connect. */
  async connected(address: string, timeoutMs: number): Promise<NodeChannel> {
    if (this.#closed) throw new EngineError("CLOSED", "the admin client is closed");
    const channel = this.#channels.get(address) ?? this.#ports.openChannel(address);
    this.#channels.set(address, channel);
    const isUp = await channel.becomesUp(Math.min(timeoutMs, this.#options.connectTimeoutMs));
    if (isUp) return channel;
    throw new EngineError("CONNECTION_TIMEOUT", await channel.noConnection());
  }

  /** Updates the leader cache after an error from `address`. */
  learn(address: string, error: EngineError): void {
    if (error.code === "NOT_LEADER") this.cache.refused(address, error.leader);
    else this.cache.failed(address);
  }

  close(): void {
    this.#closed = true;
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  async #attempt<T>(
    call: AdminCall<T>,
    address: string,
    remainingMs: number,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    const timeoutMs = Math.max(1, remainingMs);
    const channel = await this.connected(address, timeoutMs);
    const { credentials } = this.#options;
    const used = this.#token();
    const { path, body } = call;
    const send = (): Promise<Uint8Array | TransportFailure> => {
      const headers = headersOf(credentials?.token);
      return askNode(channel, { path, headers, timeoutMs, address, body, signal });
    };
    let answer = await send();
    if (credentials !== undefined && !(answer instanceof Uint8Array) && lacksToken(answer)) {
      const source = this.#tokenSource(channel, address, timeoutMs);
      const failure = await credentials.renew(used, answer, source);
      answer = failure ?? (await send());
    }
    if (answer instanceof Uint8Array) return call.decode(answer);
    throw errorOfFailure(credentials?.reported(answer) ?? answer, call.operation);
  }

  /** Returns the headers for a streaming call, authenticating first if necessary. */
  async headers(address: string, timeoutMs: number): Promise<CallHeaders | undefined> {
    const { credentials } = this.#options;
    const token = this.#token();
    if (credentials === undefined || token !== undefined) return headersOf(token);
    const channel = await this.connected(address, timeoutMs);
    const noCredentials: TransportFailure = {
      kind: "aborted",
      message: "no credentials are available",
    };
    const source = this.#tokenSource(channel, address, timeoutMs);
    const failure = await credentials.renew(undefined, noCredentials, source);
    if (failure !== undefined && lacksToken(failure)) throw errorOfFailure(failure, "read");
    return headersOf(credentials.token);
  }

  /** Returns the current token. Throws `UNAUTHENTICATED` if the token function fails. */
  #token(): string | undefined {
    const { credentials } = this.#options;
    const token = credentials?.token;
    if (credentials?.unusable !== undefined) throw errorOfFailure(credentials.unusable, "read");
    return token;
  }

  #tokenSource(channel: NodeChannel, address: string, timeoutMs: number): TokenSource {
    return { channel, address, clock: this.#ports.clock, timeoutMs };
  }
}
