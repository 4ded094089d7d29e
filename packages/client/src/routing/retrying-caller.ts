import {
  abortable,
  assertNever,
  type Clock,
  checkTimeout,
  EngineError,
  type Random,
  sleep,
} from "@d-engine/core";
import type { CallOptions } from "../api/client-types.js";
import { decideRetry, type OperationKind } from "../api/retry.js";
import type {
  ClientTransport,
  TransportAnswer,
  TransportFailure,
  TransportMethod,
  TransportRequestOf,
  TransportResults,
} from "../protocol/client-transport.js";
import type { LeaderCache, Route } from "./leader-cache.js";
import { LeaderSearch } from "./leader-search.js";

/** One operation, whatever it takes to carry it out. */
export interface Operation<Method extends TransportMethod> {
  readonly kind: OperationKind;
  readonly route: Route;
  readonly request: TransportRequestOf<Method>;
}

/** The first attempt of a call, and what holds for all of them. */
interface Asked {
  readonly address: string;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

export interface RetryingCallerOptions {
  readonly transport: ClientTransport;
  readonly cache: LeaderCache;
  readonly clock: Clock;
  readonly random: Random;
  /** For calls that state none, in milliseconds. */
  readonly timeoutMs: number;
  /** Calls beyond this are refused with `RATE_LIMITED`. */
  readonly callsInFlightMax: number;
  /** Told the time of each call. */
  readonly onCall?: ((nowMs: number) => void) | undefined;
}

/**
 * Carries operations out: finds the node to ask, follows leader hints, tries again where that is
 * safe, all within the caller's deadline. Knows the network only as a `ClientTransport`.
 */
export class RetryingCaller {
  readonly #options: RetryingCallerOptions;
  readonly #leaderSearch: LeaderSearch;
  #callsInFlight = 0;
  /** When it was told to close. */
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
   * Resolves with what `finish` makes of the result. Nearly every call is served by the first node
   * that is asked, which costs it one promise beside that of the transport.
   */
  runWith<Method extends TransportMethod, T>(
    operation: Operation<Method>,
    options: CallOptions | undefined,
    finish: (result: TransportResults[Method]) => T,
  ): Promise<T> {
    const signal = options?.signal;
    let timeoutMs: number;
    let deadlineMs: number;
    let address: string;
    let answer: Promise<TransportAnswer<Method>>;
    try {
      timeoutMs = checkTimeout(options?.timeoutMs ?? this.#options.timeoutMs);
      signal?.throwIfAborted();
      this.#checkRoom();
      const nowMs = this.#options.clock.nowMs();
      this.#options.onCall?.(nowMs);
      address = this.#options.cache.pick(operation.route);
      deadlineMs = nowMs + timeoutMs;
      answer = this.#attempt(operation, address, timeoutMs, signal);
    } catch (error) {
      return Promise.reject(error);
    }
    this.#callsInFlight += 1;
    return answer.then(
      (first) => {
        if (first.kind === "failed") {
          const asked = { address, timeoutMs, deadlineMs, signal };
          return this.#again(operation, asked, first.failure).then(finish);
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
   * Refuses new calls with `CLOSED`; resolves when those in flight have ended, which are tried again for a
   * few seconds at most, however long they might take.
   */
  drain(): Promise<void> {
    this.#closingMs ??= this.#options.clock.nowMs();
    if (this.#callsInFlight === 0) return Promise.resolve();
    return new Promise((resolve) => this.#idleListeners.push(resolve));
  }

  /** Calls that pause for want of a node that serves are tried again now. */
  retryNow(): void {
    this.#leaderSearch.found();
  }

  /** Calls that find no node wait for `retryNow`, and seldom try by themselves. */
  expectRetry(): void {
    this.#leaderSearch.expectWord();
  }

  #checkRoom(): void {
    if (this.#closingMs !== undefined) throw new EngineError("CLOSED", "the client is closed");
    const { callsInFlightMax } = this.#options;
    if (this.#callsInFlight >= callsInFlightMax) {
      throw new EngineError(
        "RATE_LIMITED",
        `${callsInFlightMax} calls are in flight in this client (callsInFlightMax); await some`,
      );
    }
  }

  #leave(): void {
    this.#callsInFlight -= 1;
    if (this.#callsInFlight > 0) return;
    for (const listener of this.#idleListeners.splice(0)) listener();
  }

  /** Goes on where the first attempt failed, and ends the call. */
  async #again<Method extends TransportMethod>(
    operation: Operation<Method>,
    { address, timeoutMs, deadlineMs, signal }: Asked,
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
        const answer = await this.#attempt(operation, next, deadlineMs - clock.nowMs(), signal);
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

  /** Resolves when the operation may be tried again; rejects when it is over. */
  async #pauseAfter(
    operation: OperationKind,
    { address, failure }: { readonly address: string; readonly failure: TransportFailure },
    asked: Omit<Asked, "address"> & {
      readonly attempt: number;
      /** By each node that was asked, the last one last. */
      readonly said: readonly string[];
    },
  ): Promise<void> {
    const { clock, random } = this.#options;
    const { attempt, timeoutMs, deadlineMs, signal, said } = asked;
    const error = errorOfFailure(failure, operation);
    this.#learn(address, error);
    const endMs = Math.min(deadlineMs, (this.#closingMs ?? deadlineMs) + drainMs);
    const remainingMs = endMs - clock.nowMs();
    const decision = decideRetry({ operation, error, attempt, remainingMs, random: random.next() });
    if (decision.kind === "giveUp") throw finalError(error, attempt, timeoutMs, said.slice(0, -1));
    const isCheap = failure.kind === "unreachable" && address.startsWith("unix:");
    const { delayMs } = decision;
    // An overload is waited out; every other pause ends when it is known who serves.
    if (error.code === "RATE_LIMITED") await sleep(clock, delayMs, { signal });
    else if (delayMs > 0) await this.#leaderSearch.wait(delayMs, signal, isCheap, remainingMs);
  }

  #served(route: Route): void {
    if (route === "leader") this.#leaderSearch.found();
  }

  #attempt<Method extends TransportMethod>(
    operation: Operation<Method>,
    address: string,
    remainingMs: number,
    signal: AbortSignal | undefined,
  ): Promise<TransportAnswer<Method>> {
    // A read that one node leaves unanswered can still be answered by another, so it keeps half
    // of its time for that, unless the answer is arriving already. A write cannot be sent twice and
    // waits for all of it.
    const spare = operation.kind === "read" && this.#options.cache.addresses.length > 1;
    const timeoutMs = Math.max(1, spare ? remainingMs / 2 : remainingMs);
    const { transport } = this.#options;
    const bounds = spare
      ? { timeoutMs, arrivalTimeoutMs: remainingMs, signal }
      : { timeoutMs, signal };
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
      default: // Says something about the request, nothing about the node.
    }
  }
}

/** What a call without an answer means to the caller. */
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
        // A read changes nothing, whatever it failed of.
        ...(operation === "read" ? { outcome: "rejected" } : {}),
      });
    }
    default:
      return assertNever(failure);
  }
}

/** `others`: what other nodes said last, the newest last. */
export function finalError(
  error: EngineError,
  attempts: number,
  timeoutMs: number,
  others: readonly string[] = [],
): EngineError {
  if (attempts === 1) return error;
  const before = others.length === 0 ? "" : `; before: ${others.slice(-othersMax).join("; ")}`;
  return new EngineError(
    error.code,
    `${error.message} (attempt ${attempts}, within ${timeoutMs} ms)${before}`,
    {
      cause: error,
      leader: error.leader,
      retryAfterMs: error.retryAfterMs,
      outcome: error.outcome,
    },
  );
}

/** Nodes whose last words an error repeats, besides the one that failed last. */
const othersMax = 4;

/** After this time no call of a client that closes is tried again. */
const drainMs = 5_000;

function asIs<T>(result: T): T {
  return result;
}
