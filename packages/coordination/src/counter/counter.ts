import type { CallOptions, ClientSession } from "@d-engine/client";
import {
  AbstractKvClient,
  CALL_CHECKS,
  declareCall,
  declareOptions,
  endsWhileAnswered,
  LazySession,
  traced,
} from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import type { CoordinationClient } from "../coordination-client.js";
import { recipeChecks } from "../recipe-checks.js";
import { recipePrefix } from "../recipe-keys.js";
import {
  applyAdditions,
  type CounterState,
  decimalOf,
  type Pending,
  parseCounter,
} from "./additions.js";

const checkCounter = declareCall("counter", recipeChecks);
const checkGet = declareOptions<CallOptions>("get", CALL_CHECKS);

/** Maximum number of consecutive compare-and-swap conflicts. */
const attemptsMax = 64;
/** Maximum number of queued additions per counter. */
const pendingMax = 10_000;
/** TTL of the counter's exactly-once session. */
const sessionTtlMs = 30_000;

/**
 * Returns the counter `name`, an integer that all processes can add to. It starts at 0. Concurrent
 * additions from one process are batched into a single transaction.
 *
 * @example
 * await using visits = counter(client, "visits");
 * const visitor = await visits.add(1);
 * @throws EngineError `INVALID_REQUEST` if the name is invalid
 */
export function counter(client: CoordinationClient, name: string): Counter {
  return new Counter(client, name);
}

/**
 * A shared integer from -(2^53 - 1) to 2^53 - 1. Each addition is applied exactly once, even if it
 * is retried, and gets its own result, so two processes that add 1 never receive the same value. An
 * addition rejects with `outcome` `unknown` only if the cluster is unreachable for longer than the
 * counter's session TTL. In that case it may have been applied.
 */
export class Counter implements AsyncDisposable {
  readonly name: string;
  readonly #client: CoordinationClient;
  readonly #key: string;
  readonly #session: LazySession;
  #pending: Pending[] = [];
  #isBusy = false;
  #known: CounterState | undefined;
  #closed: Promise<void> | undefined;
  /** Aborts when the counter is closing and no node responds. */
  readonly #abandoned = new AbortController();
  /** Set by `close` to wait for pending additions. */
  #onIdle: (() => void) | undefined;

  /** Use `counter` instead of calling the constructor. */
  constructor(client: CoordinationClient, name: string) {
    checkCounter({ client, name });
    this.#key = `${recipePrefix("counter", name)}value`;
    this.#client = client;
    this.name = name;
    const { signal } = this.#abandoned;
    this.#session = new LazySession({
      clock: AbstractKvClient.clockOf(client),
      open: () => client.openSession({ ttlMs: sessionTtlMs, signal }),
    });
  }

  /** Reads the current value. */
  async get(options: CallOptions = {}): Promise<number> {
    checkGet(options);
    const read = { ...options, consistency: "linearizable" } as const;
    const { entries } = await this.#client.range(this.#key, read);
    return parseCounter(this.#what, entries).value;
  }

  /**
   * Adds `by`, which may be negative, and resolves to the new value once it is durable.
   *
   * @throws EngineError `INVALID_REQUEST` if `by` is not an integer or the result would be out of
   *   range (nothing is added); `RATE_LIMITED` if 10,000 additions are already queued, or after 64
   *   consecutive conflicts with other processes
   */
  async add(by = 1): Promise<number> {
    if (!Number.isSafeInteger(by)) {
      throw new EngineError("INVALID_REQUEST", `${this.#what} accepts only integers, got ${by}`);
    }
    if (this.#closed !== undefined) throw new EngineError("CLOSED", `${this.#what} is closed`);
    if (this.#pending.length >= pendingMax) {
      const message = `${pendingMax} additions to ${this.#what} are already queued`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 });
    }
    const added = new Promise<number>((resolve, reject) => {
      this.#pending.push({ by, resolve, reject });
      if (!this.#isBusy) void this.#work();
    });
    return await traced(added);
  }

  /**
   * Waits for pending additions and closes the session. If no node responds, they reject with
   * `OUTCOME_UNKNOWN` after a second or two. Safe to call more than once. Never rejects.
   */
  close(): Promise<void> {
    this.#closed ??= this.#end();
    return this.#closed;
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #what(): string {
    return `counter ${JSON.stringify(this.name)}`;
  }

  async #work(): Promise<void> {
    this.#isBusy = true;
    // Yield, so that other additions made in the same tick join this batch.
    await Promise.resolve();
    while (this.#pending.length > 0) {
      const batch = this.#pending;
      this.#pending = [];
      try {
        await this.#session.use((session) => this.#add(session, batch));
      } catch (error) {
        this.#known = undefined;
        for (const { reject } of batch) reject(error);
      }
    }
    this.#isBusy = false;
    this.#onIdle?.();
  }

  async #add(session: ClientSession, batch: readonly Pending[]): Promise<void> {
    let known = this.#known ?? absent;
    for (let attempt = 1; attempt <= attemptsMax; attempt++) {
      const { value, settle } = applyAdditions(this.#what, known, batch);
      const { succeeded, results, revision } = await session
        .txn()
        .if({ key: this.#key, modRevision: known.modRevision })
        .then({ kind: "put", key: this.#key, value: decimalOf(value) })
        .else({ kind: "range", keys: this.#key })
        .commit();
      if (succeeded) {
        this.#known = { value, modRevision: revision };
        settle();
        return;
      }
      const [found] = results;
      known = parseCounter(this.#what, found?.kind === "range" ? found.entries : []);
    }
    const message = `${attemptsMax} consecutive attempts to update ${this.#what} conflicted with other writers`;
    throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 });
  }

  async #endWork(): Promise<void> {
    const idle = new AbortController();
    const ended = new Promise<void>((resolve) => {
      this.#onIdle = () => {
        idle.abort();
        resolve();
      };
    });
    const clock = AbstractKvClient.clockOf(this.#client);
    if (await endsWhileAnswered(this.#client, clock, idle.signal)) return;
    const message = `${this.#what} was closed before the cluster responded`;
    this.#abandoned.abort(new EngineError("CLUSTER_UNAVAILABLE", message));
    void this.#session.settled().then((session) => session?.giveUp());
    await ended;
  }

  async #end(): Promise<void> {
    if (this.#isBusy) await this.#endWork();
    await this.#session.close();
  }
}

const absent: CounterState = { value: 0, modRevision: 0 };
