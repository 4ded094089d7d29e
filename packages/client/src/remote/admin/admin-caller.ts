import { checkTimeout, EngineError, isEngineError, sleep } from "@d-engine/core";
import type { CallHeaders, NodeChannel } from "@d-engine/rpc";
import type { CallOptions } from "../../api/client-types.js";
import { decideRetry, type OperationKind } from "../../api/retry.js";
import type { ResolvedConnectOptions } from "../../connections/connect-options.js";
import type { ConnectionPorts } from "../../connections/connection-ports.js";
import { headersOf, lacksToken, type TokenSource } from "../../connections/credentials.js";
import { askNode } from "../../protocol/ask-node.js";
import type { TransportFailure } from "../../protocol/client-transport.js";
import { LeaderCache, type Route } from "../../routing/leader-cache.js";
import { errorOfFailure, finalError } from "../../routing/retrying-caller.js";

export interface AdminCall<T> {
  readonly operation: OperationKind;
  readonly route: Route;
  readonly path: string;
  readonly body: Uint8Array;
  /** Throws `EngineError` for an answer that is a refusal. */
  readonly decode: (body: Uint8Array) => T;
}

/** What decides where a call goes, and whether it is tried again. */
type CallKind = Pick<AdminCall<unknown>, "operation" | "route">;

/** The rare calls of operators: the leader is found by hints, and what is safe is tried again. */
export class AdminCaller {
  readonly cache: LeaderCache;
  readonly #options: ResolvedConnectOptions;
  readonly #ports: ConnectionPorts;
  readonly #channels = new Map<string, NodeChannel>();
  #closed = false;

  constructor(options: ResolvedConnectOptions, ports: ConnectionPorts) {
    this.#options = options;
    this.#ports = ports;
    // Not at random: people name the node first that they mean.
    this.cache = new LeaderCache(options.endpoints, 0);
  }

  run<T>(call: AdminCall<T>, options: CallOptions = {}): Promise<T> {
    return this.retrying(call, options, (address, remainingMs) =>
      this.#attempt(call, address, remainingMs, options.signal),
    );
  }

  /** Makes attempts, each at the node that seems best, until one ends well or may not be repeated. */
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

  /** A channel that is up. Rejects with `CONNECTION_TIMEOUT` when none comes about. */
  async connected(address: string, timeoutMs: number): Promise<NodeChannel> {
    if (this.#closed) throw new EngineError("CLOSED", "the admin client is closed");
    const channel = this.#channels.get(address) ?? this.#ports.openChannel(address);
    this.#channels.set(address, channel);
    const isUp = await channel.becomesUp(Math.min(timeoutMs, this.#options.connectTimeoutMs));
    if (isUp) return channel;
    throw new EngineError("CONNECTION_TIMEOUT", await channel.noConnection());
  }

  /** Whom to ask next, after what this node said. */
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
    throw errorOfFailure(answer, call.operation);
  }

  /** What goes with a call that is not answered by one message, with a token if one is wanted. */
  async headers(address: string, timeoutMs: number): Promise<CallHeaders | undefined> {
    const { credentials } = this.#options;
    const token = this.#token();
    if (credentials === undefined || token !== undefined) return headersOf(token);
    const channel = await this.connected(address, timeoutMs);
    const nobody: TransportFailure = { kind: "aborted", message: "nobody is known" };
    const source = this.#tokenSource(channel, address, timeoutMs);
    const failure = await credentials.renew(undefined, nobody, source);
    if (failure !== undefined && lacksToken(failure)) throw errorOfFailure(failure, "read");
    return headersOf(credentials.token);
  }

  /** As it is shown now. @throws EngineError `UNAUTHENTICATED` when the function that gives it fails */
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
