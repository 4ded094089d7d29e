import { checkTimeout } from "../../base/check-timeout.ts";
import { EngineError } from "../../base/errors.ts";
import { assertNever } from "../../base/invariant.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import { abortable, sleep } from "../../base/timing/sleep.ts";
import type { CallOptions } from "../api/client-types.ts";
import type { WriteOptions } from "../api/kv/kv-port.ts";
import { decideRetry, type OperationKind } from "../api/retry.ts";
import type {
  ClientTransport,
  TransportAnswer,
  TransportFailure,
  TransportMethod,
  TransportRequestOf,
  TransportResults,
} from "../protocol/client-transport.ts";
import type { LeaderCache, Route } from "./leader-cache.ts";
import { LeaderSearch } from "./leader-search.ts";

/** One logical operation, which may take several attempts. */
export interface Operation<Method extends TransportMethod> {
  readonly kind: OperationKind;
  readonly route: Route;
  readonly request: TransportRequestOf<Method>;
}

/** The first attempt's address, and the limits shared by all attempts. */
interface FirstAttempt {
  readonly address: string;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  readonly pausedUntilMs?: (() => number) | undefined;
}

export interface RetryingCallerOptions {
  readonly transport: ClientTransport;
  readonly cache: LeaderCache;
  readonly clock: Clock;
  readonly random: Random;
  /** The default timeout for calls that set none. */
  readonly timeoutMs: number;
  /** See `ClientPorts.pausedUntilMs`. */
  readonly pausedUntilMs?: (() => number) | undefined;
  /** Calls beyond this limit are rejected with `RATE_LIMITED`. */
  readonly callsInFlightMax: number;
  /** Called with the current time and the route of each call. */
  readonly onCall?: ((nowMs: number, route: Route) => void) | undefined;
}

/**
 * Executes operations within the caller's deadline: picks a node, follows leader hints, and retries
 * where that is safe. Uses the network only through `ClientTransport`.
 */
export class RetryingCaller {
  readonly #options: RetryingCallerOptions;
  readonly #leaderSearch: LeaderSearch;
  #callsInFlight = 0;
  /** When `drain` was first called. */
  #closingMs: number | undefined;
  #idleListeners: (() => void)[] = [];

  constructor(options: RetryingCallerOptions) {
    this.#options = options;
    this.#leaderSearch = new LeaderSearch(options.clock);
  }

  run<Method extends TransportMethod>(
    operation: Operation<Method>,
    options?: CallOptions,
  ): Promise<TransportResults[Method]> {
    return this.runWith<Method, TransportResults[Method]>(operation, options, asIs);
  }

  /**
   * Runs the operation and resolves to `finish(result)`. The common case, success on the first
   * attempt, allocates only one promise in addition to the transport's.
   */
  runWith<Method extends TransportMethod, T>(
    operation: Operation<Method>,
    options: WriteOptions | undefined,
    finish: (result: TransportResults[Method]) => T,
  ): Promise<T> {
    const signal = options?.signal;
    const isDefaultTimeout = options?.timeoutMs === undefined || options.isDefaultTimeout;
    const pausedUntilMs = isDefaultTimeout ? this.#options.pausedUntilMs : undefined;
    let timeoutMs: number;
    let deadlineMs: number;
    let address: string;
    let answer: Promise<TransportAnswer<Method>>;
    try {
      timeoutMs = checkTimeout(options?.timeoutMs ?? this.#options.timeoutMs);
      signal?.throwIfAborted();
      this.#checkCapacity();
      const nowMs = this.#options.clock.nowMs();
      this.#options.onCall?.(nowMs, operation.route);
      const pin = options?.pin;
      address = pin?.address ?? this.#options.cache.pick(operation.route);
      if (pin !== undefined) pin.address = address;
      deadlineMs = nowMs + timeoutMs;
      answer = this.#attempt(operation, address, timeoutMs, signal, pausedUntilMs);
    } catch (error) {
      return Promise.reject(error);
    }
    this.#callsInFlight += 1;
    return answer.then(
      (first) => {
        if (first.kind === "failed") {
          if (options?.sendsOnce) {
            this.#leave();
            const error = this.#errorOf(address, first.failure, operation.kind);
            if (options.pin !== undefined) this.#learn(address, error);
            throw error;
          }
          const asked = { address, timeoutMs, deadlineMs, signal, pausedUntilMs };
          return this.#retry(operation, asked, first.failure).then(finish);
        }
        this.#served(operation.route);
        this.#leave();
        return finish(first.result);
      },
      (error: unknown) => {
        this.#leave();
        throw error;
      },
    );
  }

  /**
   * Rejects new calls with `CLOSED`, and resolves once in-flight calls have ended. In-flight calls
   * are retried for at most a few more seconds, regardless of their timeouts.
   */
  drain(): Promise<void> {
    this.#closingMs ??= this.#options.clock.nowMs();
    if (this.#callsInFlight === 0) return Promise.resolve();
    this.#options.transport.endCallsBy?.(this.#closingMs + drainMs);
    return new Promise((resolve) => this.#idleListeners.push(resolve));
  }

  /** Immediately retries calls that are waiting for an available node. */
  retryNow(): void {
    this.#leaderSearch.found();
  }

  /** Makes calls that find no node wait for `retryNow`, retrying only rarely until then. */
  expectRetry(): void {
    this.#leaderSearch.expectNotification();
  }

  #checkCapacity(): void {
    if (this.#closingMs !== undefined) throw new EngineError("CLOSED", "the client is closed");
    const { callsInFlightMax } = this.#options;
    if (this.#callsInFlight >= callsInFlightMax) {
      throw new EngineError(
        "RATE_LIMITED",
        `this client already has ${callsInFlightMax} calls in flight (callsInFlightMax); await some first`,
      );
    }
  }

  #leave(): void {
    this.#callsInFlight -= 1;
    if (this.#callsInFlight > 0) return;
    for (const listener of this.#idleListeners.splice(0)) listener();
  }

  /** Retries after a failed first attempt until the call succeeds or fails permanently. */
  async #retry<Method extends TransportMethod>(
    operation: Operation<Method>,
    { address, timeoutMs, deadlineMs, signal, pausedUntilMs }: FirstAttempt,
    failure: TransportFailure,
  ): Promise<TransportResults[Method]> {
    const { cache, clock } = this.#options;
    try {
      let failed = { address, failure };
      const said = new Map<string, string>();
      for (let attempt = 1; ; attempt += 1) {
        said.delete(failed.address);
        said.set(failed.address, failed.failure.message);
        const asked = { attempt, timeoutMs, deadlineMs, signal, said: [...said.values()] };
        await this.#pauseAfter(operation.kind, failed, asked);
        const next = cache.pick(operation.route);
        const leftMs = deadlineMs - clock.nowMs();
        const answer = await this.#attempt(operation, next, leftMs, signal, pausedUntilMs);
        if (answer.kind === "answered") {
          this.#served(operation.route);
          return answer.result;
        }
        failed = { address: next, failure: answer.failure };
      }
    } finally {
      this.#leave();
    }
  }

  /** Waits until the next retry, or rejects if the operation cannot be retried. */
  async #pauseAfter(
    operation: OperationKind,
    { address, failure }: { readonly address: string; readonly failure: TransportFailure },
    asked: Omit<FirstAttempt, "address"> & {
      readonly attempt: number;
      /** The last error message from each node tried, most recent last. */
      readonly said: readonly string[];
    },
  ): Promise<void> {
    const { clock, random } = this.#options;
    const { attempt, timeoutMs, deadlineMs, signal, said } = asked;
    const error = this.#errorOf(address, failure, operation);
    this.#learn(address, error);
    const endMs = Math.min(deadlineMs, (this.#closingMs ?? deadlineMs) + drainMs);
    const remainingMs = endMs - clock.nowMs();
    const decision = decideRetry({ operation, error, attempt, remainingMs, random: random.next() });
    if (decision.kind === "giveUp") throw finalError(error, attempt, timeoutMs, said.slice(0, -1));
    const isCheap = failure.kind === "unreachable" && address.startsWith("unix:");
    const { delayMs } = decision;
    // After an overload, wait for the full delay. Other delays end early once a leader is found.
    if (error.code === "RATE_LIMITED") await sleep(clock, delayMs, { signal });
    else if (delayMs > 0) await this.#leaderSearch.wait(delayMs, signal, isCheap, remainingMs);
  }

  /** A member that has left the cluster refuses every call, which the other members can still serve. */
  #errorOf(address: string, failure: TransportFailure, operation: OperationKind): EngineError {
    const error = errorOfFailure(failure, operation);
    const hasLeft = error.code === "NODE_REMOVED" || error.code === "NODE_REPLACED";
    // The list may have lost this address since the call was sent.
    if (!hasLeft || this.#options.cache.addresses.every((one) => one === address)) return error;
    return new EngineError("CLUSTER_UNAVAILABLE", error.message, { cause: error });
  }

  #served(route: Route): void {
    if (route === "leader") this.#leaderSearch.found();
  }

  #attempt<Method extends TransportMethod>(
    operation: Operation<Method>,
    address: string,
    remainingMs: number,
    signal: AbortSignal | undefined,
    pausedUntilMs: (() => number) | undefined,
  ): Promise<TransportAnswer<Method>> {
    // A read reserves half of its timeout for retrying on another node, unless the response is
    // already arriving. A write cannot be resent, so it gets the full timeout.
    const spare = operation.kind === "read" && this.#options.cache.addresses.length > 1;
    const timeoutMs = Math.max(1, spare ? remainingMs / 2 : remainingMs);
    const { transport } = this.#options;
    const bounds = spare
      ? { timeoutMs, arrivalTimeoutMs: remainingMs, signal }
      : { timeoutMs, signal, pausedUntilMs };
    const call = transport.call<Method>(address, operation.request, bounds);
    return abortable(call, signal);
  }

  #learn(address: string, error: EngineError): void {
    if (error.code === "NOT_LEADER" || error.code === "CLUSTER_UNAVAILABLE") {
      this.#options.transport.unserved?.(address);
    }
    switch (error.code) {
      case "NOT_LEADER":
        this.#options.cache.refused(address, error.leader);
        break;
      case "LEADER_CHANGED":
      case "CLUSTER_UNAVAILABLE":
      case "CONNECTION_TIMEOUT":
      case "OUTCOME_UNKNOWN":
      case "STORAGE_IO_ERROR":
        this.#options.cache.failed(address);
        break;
      default: // The error concerns the request, not the node.
    }
  }
}

/** Converts a transport failure to the error that the caller sees. */
export function errorOfFailure(failure: TransportFailure, operation: OperationKind): EngineError {
  const { message } = failure;
  switch (failure.kind) {
    case "unreachable":
      return new EngineError("CONNECTION_TIMEOUT", message);
    case "lost":
    case "deadline":
    case "aborted":
      if (operation === "read") return new EngineError("CLUSTER_UNAVAILABLE", message);
      return new EngineError(
        "OUTCOME_UNKNOWN",
        `${message}; the write was sent and may or may not take effect`,
      );
    case "refused": {
      const { code, leader, retryAfterMs } = failure;
      return new EngineError(code, message, {
        leader,
        retryAfterMs,
        ...("cause" in failure ? { cause: failure.cause } : {}),
        // A failed read never has an effect.
        ...(operation === "read" ? { outcome: "rejected" } : {}),
      });
    }
    default:
      return assertNever(failure);
  }
}

/** Adds the attempt count and the other nodes' errors (most recent last) to the final error. */
export function finalError(
  error: EngineError,
  attempts: number,
  timeoutMs: number,
  others: readonly string[] = [],
): EngineError {
  if (attempts === 1) return error;
  const before =
    others.length === 0 ? "" : `; earlier errors: ${others.slice(-othersMax).join("; ")}`;
  return new EngineError(
    error.code,
    `${error.message} (attempt ${attempts}, within ${Math.round(timeoutMs)} ms)${before}`,
    {
      cause: error,
      leader: error.leader,
      retryAfterMs: error.retryAfterMs,
      outcome: error.outcome,
    },
  );
}

/** How many other nodes' errors are included in the final error. */
const othersMax = 4;

/** A closing client stops retrying after this long. */
const drainMs = 5_000;

function asIs<T>(result: T): T {
  return result;
}
