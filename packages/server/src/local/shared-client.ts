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

/** The state of a shared engine that its clients depend on. */
export interface SharedSurroundings {
  /** A client of the in-process engine, while this process is the host. */
  readonly hosted: AbstractKvClient | undefined;
  readonly isClosed: boolean;
  /** The error that stopped the engine, if it failed. */
  readonly failure?: EngineError | undefined;
  readonly exactlyOnce: boolean;
  /** Ties a lease to this process until `lost` aborts. */
  hold(lease: number, lost: AbortSignal): void;
  /** Called when a request has waited unusually long for the host process. */
  doubt?(): void;
}

const slowCallMs = 2_000;

/** An idle write session closes after this long, because keeping it alive costs extra writes. */
const sessionIdleMs = 1_000;

/**
 * The client of a shared engine. It calls the engine directly while this process is the host.
 * Otherwise it calls the host process, and fails over to the next host if that one exits.
 */
export class SharedClient extends EncodingClient {
  protected readonly clock = nodeClock;
  readonly #engine: SharedSurroundings;
  readonly #guest: RemoteClient;
  readonly #processRef = new ProcessRef();
  #session: Promise<ClientSession> | undefined;
  #writes = 0;
  #idle: Timer | undefined;
  #closed: Promise<void> | undefined;

  readonly #onClosed: () => void;

  /** Takes ownership of `guest`. */
  constructor(
    place: SharedSurroundings,
    guest: RemoteClient,
    onClosed: () => void = () => undefined,
  ) {
    super();
    this.#onClosed = onClosed;
    this.#engine = place;
    this.#guest = guest;
  }

  /** @internal */
  async write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: CallOptions,
  ): Promise<T> {
    return finish(
      await this.#route(
        (host) => host.carry(command, options),
        () =>
          this.#engine.exactlyOnce
            ? this.#once((session) => session.write(command, asIs, options))
            : this.#guest.carry(command, options),
      ),
    );
  }

  /**
   * Bypasses this client's session, because the session that sends the command tags and retries it.
   * @internal
   */
  override carry(command: Uint8Array, options?: CallOptions): Promise<KvWriteOutcome> {
    return this.#route(
      (host) => host.carry(command, options),
      () => this.#guest.carry(command, options),
    );
  }

  /** @internal */
  override async execute(
    command: KvCommand | LeasePutCommand,
    options?: CallOptions,
  ): Promise<KvOutcome> {
    // Sessions are built on these commands, and their senders retry them, so send them directly.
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

  /** Uses the socket even in the host, so that a watch resumes on the next host without a gap. */
  watch(selection: KeySelection, options?: WatchOptions): Watch {
    this.#checkOpen();
    const { hosted } = this.#engine;
    // Windows lacks Unix sockets, so no other process can become the host.
    if (process.platform === "win32" && hosted) return hosted.watch(selection, options);
    const watch = this.#guest.watch(selection, options);
    const next = watch.next.bind(watch);
    watch.next = () =>
      this.#processRef.during(next()).then(
        (result) => {
          if (result.done && this.#engine.failure !== undefined) throw this.#engine.failure;
          return result;
        },
        (error: unknown) => Promise.reject(this.#withFailure(error)),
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
    // A caller-chosen id could be reused by another client before our death is detected.
    const isOwn = options.id === undefined || options.id === 0;
    if (isOwn && options.keepAlive !== false) this.#engine.hold(lease.id, lease.lost);
    return lease;
  }

  async openSession(options?: SessionOptions): Promise<ClientSession> {
    this.#checkOpen();
    const host = { client: this, clock: this.clock, sessions: this.sessions };
    const session = await this.#processRef.during(openSession(host, options));
    this.#engine.hold(session.id, session.expired);
    return session;
  }

  close(): Promise<void> {
    this.#closed ??= this.#processRef.during(this.#close());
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
    return this.#route(call, () => call(this.#guest));
  }

  /** Calls the local engine if this process is the host, or the next host once it has closed. */
  async #route<T>(
    here: (host: AbstractKvClient) => Promise<T>,
    elsewhere: () => Promise<T>,
  ): Promise<T> {
    this.#checkOpen();
    const release = this.#processRef.hold();
    try {
      const { hosted } = this.#engine;
      if (hosted === undefined) return await this.#callHost(elsewhere);
      try {
        return await here(hosted);
      } catch (error) {
        const isLeft = isEngineError(error, "CLOSED") && error.outcome === "rejected";
        if (!isLeft || this.#engine.isClosed) throw error;
        return await this.#callHost(elsewhere);
      }
    } finally {
      release();
    }
  }

  async #callHost<T>(elsewhere: () => Promise<T>): Promise<T> {
    const waiting = this.clock.setTimer(slowCallMs, () => this.#engine.doubt?.());
    try {
      return await elsewhere();
    } catch (error) {
      throw this.#withFailure(error);
    } finally {
      waiting.cancel();
    }
  }

  /**
   * Runs a write in a session, so that it is applied exactly once even if the host process changes.
   */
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
      // If closing fails, the session simply expires.
      void idle?.then((session) => session.close()).catch(() => undefined);
    });
  }

  /** Adds the engine's failure to an interrupted call's error, preserving its outcome. */
  #withFailure(error: unknown): unknown {
    const { failure } = this.#engine;
    if (failure === undefined || !isEngineError(error)) return error;
    if (error.outcome === "rejected") return failure;
    const message = `the engine stopped before the write was acknowledged: ${failure.message}`;
    return new EngineError("OUTCOME_UNKNOWN", message, { cause: failure });
  }

  #checkOpen(): void {
    if (this.#closed === undefined && !this.#engine.isClosed) return;
    throw this.#engine.failure ?? new EngineError("CLOSED", "the client is closed");
  }
}

function asIs(outcome: KvWriteOutcome): KvWriteOutcome {
  return outcome;
}
