import type {
  Bytes,
  CallOptions,
  ClientSession,
  GrantOptions,
  KeySelection,
  Lease,
  MemberInfo,
  MembershipSnapshot,
  ReadOptions,
  RemoteClient,
  ScanResult,
  SessionOptions,
  Watch,
  WatchMembershipOptions,
  WatchOptions,
} from "@d-engine/client";
import {
  type AbstractKvClient,
  EncodingClient,
  type KvOutcome,
  type KvWriteOutcome,
  openSession,
} from "@d-engine/client/internal";
import {
  encodeKvWrite,
  type KvCommand,
  type KvQuery,
  type KvQueryResult,
  type LeasePutCommand,
} from "@d-engine/codec";
import { EngineError, isEngineError, type NodeId, type Timer } from "@d-engine/core";
import { nodeClock } from "@d-engine/storage";
import { ProcessRef } from "../process-ref.js";

/** What a client needs to know of the engine that it belongs to. */
export interface SharedSurroundings {
  /** A client of the engine in this process, while that hosts. */
  readonly hosted: AbstractKvClient | undefined;
  readonly isClosed: boolean;
  /** The reason why the engine stopped, if it was not closed. */
  readonly failure?: EngineError | undefined;
  readonly exactlyOnce: boolean;
  /** A lease that ends with this process, until it is let go. */
  hold(lease: number, lost: AbortSignal): void;
  /** A call has waited for the host for long. */
  doubt?(): void;
}

const longMs = 2_000;

/** A session of writes ends when there was none for so long: one that stays open costs writes of its own. */
const sessionIdleMs = 1_000;

/**
 * The client of a shared engine. While this process hosts it works in memory; otherwise it asks the
 * host, and goes on with the next one when that ends.
 */
export class SharedClient extends EncodingClient {
  protected readonly clock = nodeClock;
  readonly #place: SharedSurroundings;
  readonly #guest: RemoteClient;
  readonly #keepAlive = new ProcessRef();
  #session: Promise<ClientSession> | undefined;
  #writes = 0;
  #idle: Timer | undefined;
  #closed: Promise<void> | undefined;

  readonly #onClosed: () => void;

  /** `guest` is this client's own. */
  constructor(
    place: SharedSurroundings,
    guest: RemoteClient,
    onClosed: () => void = () => undefined,
  ) {
    super();
    this.#onClosed = onClosed;
    this.#place = place;
    this.#guest = guest;
  }

  /** @internal */
  async write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: CallOptions,
  ): Promise<T> {
    return finish(
      await this.#ask(
        (host) => host.carry(command, options),
        () =>
          this.#place.exactlyOnce
            ? this.#once((session) => session.write(command, asIs, options))
            : this.#guest.carry(command, options),
      ),
    );
  }

  /**
   * What a session sends is marked by it, and repeated by it.
   * @internal
   */
  override carry(command: Uint8Array, options?: CallOptions): Promise<KvWriteOutcome> {
    return this.#ask(
      (host) => host.carry(command, options),
      () => this.#guest.carry(command, options),
    );
  }

  /** @internal */
  override async execute(
    command: KvCommand | LeasePutCommand,
    options?: CallOptions,
  ): Promise<KvOutcome> {
    // These are repeated by who sends them, and are the foundation of sessions.
    const isPlain =
      command.kind === "leaseKeepAlive" || (command.kind === "leaseGrant" && command.session);
    if (!isPlain) return await super.execute(command, options);
    return await this.carry(encodeKvWrite(this.slab, command), options);
  }

  override get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    return this.#either((client) => client.get(key, options));
  }

  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    return this.#either((client) => client.getMulti(keys, options));
  }

  scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    return this.#either((client) => client.scanPrefix(prefix, options));
  }

  /** @internal */
  query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    return this.#either((client) => client.query(query, options));
  }

  listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    return this.#either((client) => client.listMembers(options));
  }

  getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    return this.#either((client) => client.getLeaderId(options));
  }

  /** Always of the host's port, in the host too: so it goes on without a gap wherever the next one is. */
  watch(selection: KeySelection, options?: WatchOptions): Watch {
    this.#checkOpen();
    const { hosted } = this.#place;
    // There are no such sockets, and no other process that could host.
    if (process.platform === "win32" && hosted) return hosted.watch(selection, options);
    const watch = this.#guest.watch(selection, options);
    const next = watch.next.bind(watch);
    watch.next = () =>
      this.#keepAlive.during(next()).then(
        (result) => {
          if (result.done && this.#place.failure !== undefined) throw this.#place.failure;
          return result;
        },
        (error: unknown) => Promise.reject(this.#explained(error)),
      );
    return watch;
  }

  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    this.#checkOpen();
    return this.#guest.watchMembership(options);
  }

  override async grantLease(ttlMs: number, options: GrantOptions = {}): Promise<Lease> {
    const lease = await super.grantLease(ttlMs, options);
    // An id that was asked for may be another's by the time at which this process is found dead.
    const isOwn = options.id === undefined || options.id === 0;
    if (isOwn && options.keepAlive !== false) this.#place.hold(lease.id, lease.lost);
    return lease;
  }

  async openSession(options?: SessionOptions): Promise<ClientSession> {
    this.#checkOpen();
    const host = { client: this, clock: this.clock, sessions: this.sessions };
    const session = await this.#keepAlive.during(openSession(host, options));
    this.#place.hold(session.id, session.expired);
    return session;
  }

  close(): Promise<void> {
    this.#closed ??= this.#keepAlive.during(this.#close());
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.endLeases();
    this.#idle?.cancel();
    const session = await this.#session?.catch(() => undefined);
    await session?.close();
    await this.#guest.close();
    this.#onClosed();
  }

  #either<T>(call: (client: AbstractKvClient) => Promise<T>): Promise<T> {
    return this.#ask(call, () => call(this.#guest));
  }

  /** Here if this process hosts. What an engine that has ended here did not take is done by the next host. */
  async #ask<T>(
    here: (host: AbstractKvClient) => Promise<T>,
    elsewhere: () => Promise<T>,
  ): Promise<T> {
    this.#checkOpen();
    const release = this.#keepAlive.hold();
    try {
      const { hosted } = this.#place;
      if (hosted === undefined) return await this.#visit(elsewhere);
      try {
        return await here(hosted);
      } catch (error) {
        const isLeft = isEngineError(error, "CLOSED") && error.outcome === "rejected";
        if (!isLeft || this.#place.isClosed) throw error;
        return await this.#visit(elsewhere);
      }
    } finally {
      release();
    }
  }

  async #visit<T>(elsewhere: () => Promise<T>): Promise<T> {
    const waiting = this.clock.setTimer(longMs, () => this.#place.doubt?.());
    try {
      return await elsewhere();
    } catch (error) {
      throw this.#explained(error);
    } finally {
      waiting.cancel();
    }
  }

  /** Writes of a session are applied once, however often the host has changed before one was answered. */
  async #once<T>(write: (session: ClientSession) => Promise<T>): Promise<T> {
    this.#writes += 1;
    this.#idle?.cancel();
    this.#idle = undefined;
    try {
      const session = await this.#openSession();
      if (!session.expired.aborted) return await write(session);
      this.#session = undefined;
      return await write(await this.#openSession());
    } finally {
      this.#writes -= 1;
      if (this.#writes === 0 && this.#closed === undefined) this.#endSessionLater();
    }
  }

  #openSession(): Promise<ClientSession> {
    if (this.#session === undefined) {
      const opening = this.#guest.openSession();
      this.#session = opening;
      opening.catch(() => {
        if (this.#session === opening) this.#session = undefined;
      });
    }
    return this.#session;
  }

  #endSessionLater(): void {
    this.#idle = this.clock.setTimer(sessionIdleMs, () => {
      const idle = this.#session;
      this.#session = undefined;
      // Ends by itself where nobody takes note of that.
      void idle?.then((session) => session.close()).catch(() => undefined);
    });
  }

  /** A call that ended because the engine stopped says why, and keeps its outcome. */
  #explained(error: unknown): unknown {
    const { failure } = this.#place;
    if (failure === undefined || !isEngineError(error)) return error;
    if (error.outcome === "rejected") return failure;
    const message = `the engine stopped before the write was acknowledged: ${failure.message}`;
    return new EngineError("OUTCOME_UNKNOWN", message, { cause: failure });
  }

  #checkOpen(): void {
    if (this.#closed === undefined && !this.#place.isClosed) return;
    throw this.#place.failure ?? new EngineError("CLOSED", "the client is closed");
  }
}

function asIs(outcome: KvWriteOutcome): KvWriteOutcome {
  return outcome;
}
