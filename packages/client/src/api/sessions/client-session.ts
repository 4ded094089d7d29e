import { type KvQuery, type KvQueryResult, withSession } from "@d-engine/codec";
import {
  type Clock,
  checkTimeout,
  EngineError,
  isEngineError,
  type NodeId,
  sleep,
} from "@d-engine/core";
import type {
  Bytes,
  CallOptions,
  MemberInfo,
  MembershipSnapshot,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../client-types.js";
import type { EngineClient } from "../engine-client.js";
import type { KeySelection } from "../key-selection.js";
import type { AbstractKvClient } from "../kv/abstract-kv-client.js";
import { EncodingClient } from "../kv/encoding-client.js";
import type { KvWriteOutcome } from "../kv/kv-port.js";
import { RELEASE_TIMEOUT_MS } from "../kv/release.js";
import type { Watch, WatchOptions } from "../watch-types.js";
import { endsWhileAnswered } from "./ends-while-answered.js";
import { repeat } from "./repeat.js";
import { SessionKeeper, sessionExpired } from "./session-keeper.js";
import type { SessionOptions } from "./session-options.js";
import { SessionWindow } from "./session-window.js";

export interface ClientSessionSetup {
  readonly client: AbstractKvClient;
  readonly clock: Clock;
  readonly id: number;
  readonly ttlMs: number;
  /** It needs no keeping any more. */
  readonly onEnd: (session: ClientSession) => void;
}

/**
 * A client whose writes are applied exactly once (rule R17), with all operations of `EngineClient`.
 * If an answer gets lost, the write is sent again until there is one, and you get the result of its
 * first application. For example, a compare-and-swap that succeeded reports success even if the
 * value has changed since.
 *
 * A write rejects with the outcome `unknown` only
 * - with `OUTCOME_UNKNOWN`, if its `timeoutMs` is over (by default the `ttlMs` of the session).
 *   Once a later write of the session was answered, for which `settle` is enough, it has taken
 *   effect or never will, and a read tells you which;
 * - with `SESSION_EXPIRED` or `CLOSED`, if the session or the client ended in the meantime. Read
 *   before you go on.
 *
 * Writes that you start at the same time may be applied in any order, so await one before the next
 * where that matters. Up to 1,024 writes are sent at a time and 10,000 more wait; others reject
 * with `RATE_LIMITED`. A session is also a lease: keys that are put with its `id` end with it.
 */
export class ClientSession extends EncodingClient implements EngineClient {
  /** The id of the session, and of its lease. */
  readonly id: number;
  readonly ttlMs: number;
  protected readonly clock: Clock;
  readonly #setup: ClientSessionSetup;
  readonly #client: AbstractKvClient;
  readonly #window: SessionWindow;
  readonly #keeper: SessionKeeper;
  #closed: Promise<void> | undefined;
  /** Its client was closed. */
  #abandoned = false;
  #onIdle: (() => void) | undefined;
  /** Aborts when writes under way have no chance any more, and the session is to close. */
  readonly #givenUp = new AbortController();

  constructor(setup: ClientSessionSetup) {
    super();
    const { client, clock, id, ttlMs } = setup;
    this.#setup = setup;
    this.#client = client;
    ClientSession.endLeasesWith(this, client);
    this.id = id;
    this.ttlMs = ttlMs;
    this.clock = clock;
    this.#window = new SessionWindow(clock);
    this.#keeper = new SessionKeeper({ port: client, clock, id, ttlMs });
    this.expired.addEventListener("abort", () => setup.onEnd(this), { once: true });
  }

  /**
   * Aborts when the cluster has ended the session, with a `SESSION_EXPIRED` error as its reason.
   * Later writes reject with it.
   */
  get expired(): AbortSignal {
    return this.#keeper.expired;
  }

  /**
   * Resolves when every write that was given up has taken effect or never will.
   *
   * @example
   * const swapped = await session.compareAndSwap("seat", "free", "me").catch(async (error) => {
   *   if (!isEngineError(error, "OUTCOME_UNKNOWN")) throw error;
   *   await session.settle();
   *   return (await session.getString("seat")) === "me";
   * });
   */
  async settle(options?: CallOptions): Promise<void> {
    await this.execute({ kind: "txn", compares: [], success: [], failure: [] }, options);
  }

  /** @internal */
  async write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: CallOptions = {},
  ): Promise<T> {
    this.#checkOpen();
    const { signal } = options;
    signal?.throwIfAborted();
    const timeoutMs = checkTimeout(options.timeoutMs ?? this.ttlMs);
    const deadlineMs = this.clock.nowMs() + timeoutMs;
    try {
      const sequence = this.#window.take() ?? (await this.#window.wait({ timeoutMs, signal }));
      try {
        const over = this.#givenUp.signal;
        const attempt = (ms: number, count: number): Promise<KvWriteOutcome> => {
          // Nearly every write needs one attempt, which is short: it is not worth a signal of its own.
          const ended = count === 0 ? signal : AbortSignal.any(signal ? [signal, over] : [over]);
          return this.#attempt(command, sequence, ms, ended);
        };
        return finish(await repeat(attempt, { clock: this.clock, deadlineMs, signal, over }));
      } finally {
        // Answered, or not wanted any more: what comes of it later is refused by the next mark.
        this.#window.giveBack(sequence);
      }
    } finally {
      if (this.#window.size === 0) this.#onIdle?.();
    }
  }

  /** @internal */
  override query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    return this.#client.query(query, options);
  }

  override get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    return this.#client.get(key, options);
  }

  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    return this.#client.getMulti(keys, options);
  }

  scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    return this.#client.scanPrefix(prefix, options);
  }

  watch(selection: KeySelection, options?: WatchOptions): Watch {
    return this.#client.watch(selection, options);
  }

  listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    return this.#client.listMembers(options);
  }

  getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    return this.#client.getLeaderId(options);
  }

  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    return this.#client.watchMembership(options);
  }

  /** Opens another session of the same client. */
  openSession(options?: SessionOptions): Promise<ClientSession> {
    return this.#client.openSession(options);
  }

  /**
   * Waits for the writes in progress, then ends the session and deletes the keys that belong to it.
   * The client stays open. Never rejects. If no node can write, it gives up after some seconds: the
   * writes in progress reject with `OUTCOME_UNKNOWN`, and the session ends by itself.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  /**
   * Nobody can answer: writes under way are not tried again, and no end is told to the cluster.
   * @internal
   */
  giveUp(): void {
    const message = `session ${this.id} was closed before the answer to a write arrived`;
    this.#givenUp.abort(new EngineError("OUTCOME_UNKNOWN", message));
  }

  /**
   * Its client was closed: it is kept no longer, and ends by itself.
   * @internal
   */
  abandon(): void {
    this.#abandoned = true;
    this.#keeper.stop();
    this.endLeases();
    this.#setup.onEnd(this);
  }

  async #attempt(
    command: Uint8Array,
    sequence: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<KvWriteOutcome> {
    const mark = { id: this.id, sequence, acknowledged: this.#window.acknowledged };
    const marked = withSession(this.slab, command, mark);
    try {
      return await this.#client.carry(marked, { timeoutMs, ...(signal && { signal }) });
    } catch (error) {
      if (isEngineError(error, "SESSION_EXPIRED")) {
        this.#keeper.end(sessionExpired(this.id, error));
      }
      throw error;
    }
  }

  async #close(): Promise<void> {
    await this.#endWrites();
    this.endLeases();
    this.#keeper.stop();
    this.#setup.onEnd(this);
    if (this.#abandoned || this.expired.aborted || this.#givenUp.signal.aborted) return;
    const bounds = { timeoutMs: Math.min(this.ttlMs, RELEASE_TIMEOUT_MS) };
    // Of a failure there is nothing to be done: it ends by itself then.
    await this.#client.execute({ kind: "leaseRevoke", id: this.id }, bounds).catch(() => undefined);
  }

  /** Resolves when no write is under way; those that nobody can answer are given up. */
  async #endWrites(): Promise<void> {
    const idle = new AbortController();
    this.#onIdle = () => idle.abort();
    if (this.#window.size === 0 || this.#givenUp.signal.aborted) return;
    if (await endsWhileAnswered(this.#client, this.clock, idle.signal)) return;
    this.giveUp();
    await sleep(this.clock, RELEASE_TIMEOUT_MS, { signal: idle.signal }).catch(() => undefined);
  }

  #checkOpen(): void {
    this.expired.throwIfAborted();
    if (this.#closed === undefined && !this.#abandoned) return;
    throw new EngineError("CLOSED", `session ${this.id} is closed`);
  }
}
