import { setMaxListeners } from "node:events";
import { checkTimeout } from "../../../base/check-timeout.ts";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { encodeKvWrite, withSession } from "../../../wire/codec/write-marks.ts";
import { hasOptions, rejectOptions } from "../arguments/no-options.ts";
import type { CallOptions } from "../client-types.ts";
import type { EngineClient } from "../engine-client.ts";
import type { AbstractKvClient } from "../kv/abstract-kv-client.ts";
import { backendOver } from "../kv/backend.ts";
import { BackendClient } from "../kv/backend-client.ts";
import { CLIENT_CALLS } from "../kv/client-calls.ts";
import type { KvWriteOutcome } from "../kv/kv-port.ts";
import { RELEASE_TIMEOUT_MS } from "../kv/release.ts";
import { endsWhileAnswered } from "./ends-while-answered.ts";
import { isOutcomeOfProbe, isRefusedForContent, PROBE } from "./probe.ts";
import { attemptMs, pausesFromNow, type RepeatOptions, repeat } from "./repeat.ts";
import { SessionKeeper, sessionExpired } from "./session-keeper.ts";
import type { SessionOptions } from "./session-options.ts";
import { SessionWindow } from "./session-window.ts";

export interface ClientSessionSetup {
  readonly client: AbstractKvClient;
  readonly clock: Clock;
  readonly id: number;
  readonly ttlMs: number;
  /** When the grant was first sent. @internal */
  readonly sentMs?: number;
  /** Called once the client stops renewing the session. */
  readonly onEnd: (session: ClientSession) => void;
}

/**
 * An `EngineClient` whose writes are applied exactly once. If a response is lost, the write is
 * resent until a response arrives, and you get the original result. For example, a compare-and-swap
 * that succeeded reports success even if the value has changed since.
 *
 * A write rejects with the outcome `unknown` in only two cases:
 * - `OUTCOME_UNKNOWN`: its `timeoutMs` (by default the session's `ttlMs`) elapsed. Once `settle` or
 *   any later write in the session completes, the write has either taken effect or never will, and
 *   a read shows which.
 * - `SESSION_EXPIRED` or `CLOSED`: the session or the client ended first. Read the current state
 *   before continuing.
 *
 * Concurrent writes may be applied in any order, so await each one if order matters. Up to 1,024
 * writes can be in flight and 10,000 more queued; further writes reject with `RATE_LIMITED`.
 *
 * A session is also a lease: keys attached to its `id` are deleted when it ends.
 */
export class ClientSession extends BackendClient implements EngineClient {
  /** The session id, which is also its lease id. */
  readonly id: number;
  readonly ttlMs: number;
  readonly #setup: ClientSessionSetup;
  readonly #client: AbstractKvClient;
  readonly #window: SessionWindow;
  /** Every write of a shared engine reads this, so it has no getter. @internal */
  readonly trust: Pick<SessionKeeper, "trustedUntilMs" | "confirm">;
  readonly #keeper: SessionKeeper;
  #closed: Promise<void> | undefined;
  /** True once the owning client has been closed. */
  #abandoned = false;
  #onIdle: (() => void) | undefined;
  /** Aborts when a closing session stops waiting for its in-flight writes. */
  readonly #writesAborted = new AbortController();

  constructor(setup: ClientSessionSetup) {
    const { client, clock, id, ttlMs } = setup;
    // Reads and watches belong to the client, and outlive the session.
    super({ ...backendOver(client), clock });
    this.#setup = setup;
    this.#client = client;
    ClientSession.endLeasesWith(this, client);
    this.joinScope(client.recipeScope, false);
    this.id = id;
    this.ttlMs = ttlMs;
    this.#window = new SessionWindow(clock);
    // Every write that is being retried listens.
    setMaxListeners(Number.POSITIVE_INFINITY, this.#writesAborted.signal);
    this.standby = client.standby;
    const standby = this.standby?.watch({ id, ttlMs });
    this.#keeper = this.trust = new SessionKeeper({
      port: client,
      clock,
      id,
      ttlMs,
      sentMs: setup.sentMs,
      standby,
    });
    this.expired.addEventListener("abort", () => setup.onEnd(this), { once: true });
  }

  /**
   * Aborts with a `SESSION_EXPIRED` error when the cluster has ended the session. Later writes
   * reject with the same error.
   */
  get expired(): AbortSignal {
    return this.#keeper.expired;
  }

  /**
   * Resolves once every timed-out or canceled write has either taken effect or never will.
   *
   * @example
   * const swapped = await session.compareAndSwap("seat", "free", "me").catch(async (error) => {
   *   if (!isEngineError(error, "OUTCOME_UNKNOWN")) throw error;
   *   await session.settle();
   *   return (await session.getString("seat")) === "me";
   * });
   */
  async settle(options?: CallOptions): Promise<void> {
    CLIENT_CALLS.settle(options);
    await this.execute({ kind: "txn", compares: [], success: [], failure: [] }, options);
  }

  /** See `Lease.outlastBlocks`. @internal */
  outlastBlocks(): void {
    this.#keeper.outlastBlocks();
  }

  /** See `SessionKeeper.mayHaveExpired`. @internal */
  get mayHaveExpired(): boolean {
    return this.#keeper.mayHaveExpired;
  }

  /** Ends a session that the store has reported as missing. @internal */
  expire(cause: EngineError): void {
    this.#keeper.end(sessionExpired(this.id, cause));
  }

  /** @internal */
  override async write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: CallOptions = {},
  ): Promise<T> {
    this.#checkWritable();
    const { signal } = options;
    signal?.throwIfAborted();
    const { clock } = this;
    const timeoutMs = checkTimeout(options.timeoutMs ?? this.ttlMs);
    const startMs = clock.nowMs();
    const deadlineMs = startMs + timeoutMs;
    const isDefault = options.timeoutMs === undefined;
    const extraMs = isDefault ? pausesFromNow(this.standby) : undefined;
    let sequence = this.#window.take();
    try {
      const leftMs = sequence === undefined ? undefined : timeoutMs;
      sequence ??= await this.#window.wait({ timeoutMs, signal });
      const firstMs = attemptMs(0, leftMs ?? deadlineMs + (extraMs?.() ?? 0) - clock.nowMs());
      const firstDueMs = (leftMs === undefined ? clock.nowMs() : startMs) + firstMs;
      let outcome: KvWriteOutcome;
      try {
        outcome = await this.#attempt(command, sequence, firstMs, signal);
      } catch (error) {
        const over = this.#writesAborted.signal;
        outcome = await this.#retry(command, sequence, error, {
          clock,
          deadlineMs,
          extraMs,
          firstDueMs,
          signal,
          over,
        });
      }
      return finish(outcome);
    } finally {
      // The write is complete or abandoned. Once a later write acknowledges its sequence number,
      // delayed duplicates are rejected.
      if (sequence !== undefined) this.#window.giveBack(sequence);
      if (this.#onIdle !== undefined && this.#window.size === 0) this.#onIdle();
    }
  }

  /** Opens another session on the same client. */
  openSession(options?: SessionOptions): Promise<ClientSession> {
    return this.#client.openSession(options);
  }

  /**
   * Waits for in-flight writes, then ends the session and deletes its keys. The client stays open.
   * Never rejects.
   *
   * If the cluster cannot accept writes, this stops waiting after a few seconds. In-flight writes
   * then reject with `OUTCOME_UNKNOWN`, and the session expires on its own.
   */
  override close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    this.#closed ??= this.#close();
    return this.#closed;
  }

  /**
   * Stops retrying in-flight writes and skips the revoke on close. Used when no node responds.
   * @internal
   */
  giveUp(): void {
    const message = `session ${this.id} was closed while a write was still in flight`;
    this.#writesAborted.abort(new EngineError("OUTCOME_UNKNOWN", message));
  }

  /**
   * Stops renewing the session and lets it expire. Called when the owning client closes.
   * @internal
   */
  abandon(): void {
    this.#abandoned = true;
    this.#keeper.stop();
    this.endLeases();
    this.#setup.onEnd(this);
  }

  #attempt(
    command: Uint8Array,
    sequence: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<KvWriteOutcome> {
    const mark = { id: this.id, sequence, acknowledged: this.#window.acknowledged };
    const marked = withSession(this.slab, command, mark);
    return this.#client.carry(marked, signal === undefined ? { timeoutMs } : { timeoutMs, signal });
  }

  /** Repeats a write whose first attempt failed. Unlike that one, retries end when the session gives up. */
  async #retry(
    command: Uint8Array,
    sequence: number,
    failure: unknown,
    options: RepeatOptions,
  ): Promise<KvWriteOutcome> {
    const ended = new AbortController();
    const sources = [options.signal, this.#writesAborted.signal];
    const onAbort = (): void => ended.abort(sources.find((one) => one?.aborted)?.reason);
    if (sources.some((one) => one?.aborted)) onAbort();
    for (const source of sources) source?.addEventListener("abort", onAbort);
    let isInDoubt = false;
    /** Set once a copy was refused while an earlier one may have been applied. */
    let refusal: EngineError | undefined;
    const attempt = async (timeoutMs: number, count: number): Promise<KvWriteOutcome> => {
      try {
        if (count === 0) throw failure;
        const sent = refusal === undefined ? command : encodeKvWrite(this.slab, PROBE);
        return await this.#attempt(sent, sequence, timeoutMs, ended.signal);
      } catch (error) {
        if (isEngineError(error, "SESSION_EXPIRED")) this.expire(error);
        isInDoubt ||= isEngineError(error) && error.outcome === "unknown";
        if (!isInDoubt || refusal !== undefined || !isRefusedForContent(error)) throw error;
        refusal = error;
        return await attempt(timeoutMs, count);
      }
    };
    try {
      const outcome = await repeat(attempt, options);
      if (refusal !== undefined && isOutcomeOfProbe(outcome)) throw refusal;
      return outcome;
    } finally {
      for (const source of sources) source?.removeEventListener("abort", onAbort);
    }
  }

  async #close(): Promise<void> {
    await this.#endWrites();
    this.endLeases();
    this.#keeper.stop();
    this.#setup.onEnd(this);
    if (this.#abandoned || this.expired.aborted || this.#writesAborted.signal.aborted) return;
    const bounds = { timeoutMs: Math.min(this.ttlMs, RELEASE_TIMEOUT_MS) };
    // Ignore failures: the session then expires on its own.
    await this.#client.execute({ kind: "leaseRevoke", id: this.id }, bounds).catch(() => undefined);
  }

  /** Waits for in-flight writes, and abandons them if the cluster does not respond. */
  async #endWrites(): Promise<void> {
    const idle = new AbortController();
    this.#onIdle = () => idle.abort();
    if (this.#window.size === 0 || this.#writesAborted.signal.aborted) return;
    if (await endsWhileAnswered(this.#client, this.clock, idle.signal)) return;
    this.giveUp();
    await sleep(this.clock, RELEASE_TIMEOUT_MS, { signal: idle.signal }).catch(() => undefined);
  }

  #checkWritable(): void {
    if (this.#keeper.failure !== undefined) throw this.#keeper.failure;
    if (this.#closed === undefined && !this.#abandoned) return;
    throw new EngineError("CLOSED", `session ${this.id} is closed`);
  }
}
