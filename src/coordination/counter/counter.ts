import { EngineError, isEngineError } from "../../base/errors.ts";
import { isNumber } from "../../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../../client/api/arguments/declare-call.ts";
import {
  checkNoOptions,
  hasOptions,
  rejectOptions,
} from "../../client/api/arguments/no-options.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { checkTtl, expiresAtOf, isTime } from "../../client/api/kv/ttl.ts";
import type { ClientSession } from "../../client/api/sessions/client-session.ts";
import { endsWhileAnswered } from "../../client/api/sessions/ends-while-answered.ts";
import { LazySession } from "../../client/api/sessions/lazy-session.ts";
import { toBytes } from "../../client/api/to-bytes.ts";
import { traced } from "../../client/api/traced.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { closes, waits, withClient } from "../promised/with-client.ts";
import { constructorChecks } from "../recipe-checks.ts";
import { recipePrefix } from "../recipe-keys.ts";
import { internalsOf, runningOn } from "../recipe-ports.ts";
import { addBySwap } from "./add-by-swap.ts";
import { addInStore } from "./add-in-store.ts";
import { type CounterKey, type CounterState, type Pending, parseCounter } from "./additions.ts";

/**
 * Options for `Counter.add`. Each applies only if the addition creates the counter. Later additions keep
 * the expiry, and the counter starts again at 0 after it.
 */
export interface CounterAddOptions {
  /** Deletes the counter after this many milliseconds, as in `put`. */
  readonly ttlMs?: number;
  /** Deletes the counter at this time, as in `put`. Cannot be combined with `ttlMs`. */
  readonly expiresAt?: Date | number;
}

const checkCounter = declareCall("counter", constructorChecks);
const checkGet = declareOptions<CallOptions>("get", CALL_CHECKS);
const checkAdd = declareOptions<CounterAddOptions>("add", { ttlMs: isNumber, expiresAt: isTime });

/** Maximum number of queued additions per counter. */
const pendingMax = 10_000;
/** Maximum number of additions in one write without a session. */
const burstMax = 1_000;
/** TTL of the counter's exactly-once session, which also closes if it is unused for this long. */
const sessionTtlMs = 30_000;

/**
 * Returns the counter `name`, an integer that all processes can add to. It starts at 0. An
 * addition is one write, which never conflicts with another.
 *
 * @example
 * await using visits = counter(client, "visits");
 * const visitor = await visits.add(1);
 * @throws EngineError `INVALID_REQUEST` if the name is invalid
 */
export function counter(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  ...extra: []
): Counter {
  checkNoOptions("counter", extra);
  return withClient(client, (given) => new Counter(given, name), {
    get: waits({ bounds: 0 }),
    add: waits(),
    close: closes,
  });
}

/**
 * A shared integer from -(2^53 - 1) to 2^53 - 1. Each addition is applied exactly once, even if it
 * is retried, and gets its own result, so two processes that add 1 never receive the same value. An
 * addition rejects with `outcome` `unknown` only if the cluster is unreachable until the write times
 * out. In that case it may have been applied.
 */
export class Counter implements AsyncDisposable {
  readonly name: string;
  readonly #client: CoordinationClient;
  readonly #key: CounterKey;
  readonly #session: LazySession;
  /** Additions in flight through a client that needs no session. */
  readonly #sent = new Set<Pending>();
  /** Those of `#sent` that go out before the client's next write, or in the next microtask. */
  readonly #burst: Pending[] = [];
  /** Additions that wait for the next batch in the session. */
  readonly #pending: Pending[] = [];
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
    const key = new Uint8Array(toBytes(`${recipePrefix("counter", name)}value`, "name"));
    this.#key = { key, what: `counter ${JSON.stringify(name)}` };
    this.#client = client;
    this.name = name;
    const { signal } = this.#abandoned;
    this.#session = new LazySession({
      clock: AbstractKvClient.clockOf(client),
      open: () => client.openSession({ ttlMs: sessionTtlMs, signal }),
      idleMs: () => sessionTtlMs,
    });
  }

  /** Reads the current value. */
  async get(options: CallOptions = {}): Promise<number> {
    checkGet(options);
    const read = { ...options, consistency: "linearizable" } as const;
    const { entries } = await this.#client.range(this.#key.key, read);
    return parseCounter(this.#what, entries).value;
  }

  /**
   * Adds `by`, which may be negative, and resolves to the new value once it is durable.
   *
   * @example
   * const attempts = await counter(client, "logins/ann").add(1, { ttlMs: 60_000 });
   * if (attempts > 5) console.log("too many attempts in this minute");
   * @throws EngineError `INVALID_REQUEST` if `by` is not an integer or the result would be out of
   *   range (nothing is added); `RATE_LIMITED` if too many additions are already queued
   */
  async add(by = 1, options?: CounterAddOptions): Promise<number> {
    checkAdd(options);
    if (!Number.isSafeInteger(by)) {
      throw new EngineError("INVALID_REQUEST", `${this.#what} accepts only integers, got ${by}`);
    }
    if (this.#closed !== undefined) throw new EngineError("CLOSED", `${this.#what} is closed`);
    if (this.#pending.length >= pendingMax) {
      const message = `${pendingMax} additions to ${this.#what} are already queued`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 });
    }
    const client = this.#client;
    const ttlMs = checkTtl(options?.ttlMs ?? undefined);
    const shiftMs = options ? (AbstractKvClient.clockOf(client).dateShiftMs?.() ?? 0) : 0;
    const expiresAtMs = expiresAtOf(options ?? {}, shiftMs);
    const added = new Promise<number>((resolve, reject) => {
      const addition = { by, ttlMs, expiresAtMs, resolve, reject };
      const isDirect = internalsOf(client).writesExactlyOnce && !this.#isBusy;
      if (isDirect) this.#sendInOrder(addition);
      else this.#enqueue(addition);
    });
    return await traced(added);
  }

  /**
   * Waits for pending additions and closes the session. If no node responds, they reject with
   * `OUTCOME_UNKNOWN` after a second or two. Safe to call more than once. Never rejects.
   */
  close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    this.#closed ??= this.#end();
    return this.#closed;
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #what(): string {
    return this.#key.what;
  }

  /**
   * Sends an addition in its place among the client's writes (rule: write-order). While others are in
   * flight, it shares a write with the rest of its burst.
   */
  #sendInOrder(addition: Pending): void {
    const order = internalsOf(this.#client).writeOrder;
    this.#sent.add(addition);
    this.#burst.push(addition);
    if (order === undefined || this.#sent.size === 1 || this.#burst.length >= burstMax)
      this.#flush();
    else if (this.#burst.length === 1) {
      order.beforeNextWrite(this.#flush);
      void runningOn(this.#client, () => Promise.resolve().then(this.#flush));
    }
  }

  readonly #flush = (): void => {
    if (this.#burst.length > 0) void this.#send(this.#burst.splice(0));
  };

  async #send(batch: readonly Pending[]): Promise<void> {
    const client = this.#client;
    try {
      const isAdded = await addInStore(client, this.#key, batch);
      if (!isAdded && !this.#abandoned.signal.aborted) for (const one of batch) this.#enqueue(one);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    for (const addition of batch) this.#sent.delete(addition);
    if (this.#isIdle) this.#onIdle?.();
  }

  #enqueue(addition: Pending): void {
    this.#pending.push(addition);
    if (!this.#isBusy) void this.#work();
  }

  get #isIdle(): boolean {
    return !this.#isBusy && this.#sent.size === 0;
  }

  async #work(): Promise<void> {
    this.#isBusy = true;
    // Yield, so that other additions made in the same tick join this batch.
    await Promise.resolve();
    while (this.#pending.length > 0) await this.#commit(this.#pending.splice(0));
    this.#isBusy = false;
    if (this.#isIdle) this.#onIdle?.();
  }

  /** Settles all additions of `batch`. Never rejects. */
  async #commit(batch: readonly Pending[]): Promise<void> {
    const key = this.#key;
    try {
      const inStore = (session: ClientSession) => addInStore(session, key, batch);
      if (await this.#session.use(inStore)) return;
      const bySwap = (session: ClientSession) => addBySwap(session, key, batch, this.#known);
      this.#known = await this.#session.use(bySwap).catch(async (error: unknown) => {
        // The value may allow additions in the store by now. Those of others take no turns, and win every conflict.
        if (isEngineError(error, "RATE_LIMITED") && (await this.#session.use(inStore)))
          return undefined;
        throw error;
      });
    } catch (error) {
      this.#known = undefined;
      for (const { reject } of batch) reject(error);
    }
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
    for (const { reject } of this.#sent) reject(new EngineError("OUTCOME_UNKNOWN", message));
    this.#sent.clear();
    if (this.#isBusy) await ended;
  }

  async #end(): Promise<void> {
    if (!this.#isIdle) await this.#endWork();
    await this.#session.close();
  }
}
