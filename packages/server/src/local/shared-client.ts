import type {
  Bytes,
  CallOptions,
  ClientSession,
  ClusterMembers,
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
  CLIENT_CALLS,
  EncodingClient,
  type KvOutcome,
  type KvWriteOutcome,
  openSession,
  restacked,
  type Standby,
} from "@d-engine/client/internal";
import {
  encodeKvWrite,
  type KvCommand,
  type KvQuery,
  type KvQueryResult,
  type LeasePutCommand,
} from "@d-engine/codec";
import { EngineError, isEngineError, type NodeId } from "@d-engine/core";
import { nodeClock } from "@d-engine/storage";
import { callHost } from "../control/control-service.js";
import { ProcessRef } from "../process-ref.js";
import type { GuestLink } from "./guest-link.js";
import { HostConnection } from "./host-connection.js";

/** The state of a shared engine that its clients depend on. */
export interface SharedSurroundings {
  /** A client of the in-process engine, while this process is the host. */
  readonly hosted: AbstractKvClient | undefined;
  readonly isClosed: boolean;
  /** The error that stopped the engine, if it failed. */
  readonly failure?: EngineError | undefined;
  readonly exactlyOnce: boolean;
  readonly link?: Pick<GuestLink, "controlCaller">;
  /** @internal */
  readonly standby?: Standby | undefined;
  /** Ties a lease to this process until `lost` aborts. */
  hold(lease: number, lost: AbortSignal): void;
  /** Called with each new lease. */
  granted?(lease: Lease): void;
  /** Called when a request has waited unusually long for the host process. */
  doubt?(): void;
}

/**
 * The client of a shared engine. It calls the engine directly while this process is the host.
 * Otherwise it calls the host process, and fails over to the next host if that one exits.
 */
export class SharedClient extends EncodingClient {
  protected readonly clock = nodeClock;
  readonly #engine: SharedSurroundings;
  readonly #connection: HostConnection;
  /** Closes what only this client uses. */
  readonly #release: () => Promise<void>;
  /** Adds context to an error, such as whose settings caused it. */
  readonly #explain: (error: EngineError) => EngineError;
  readonly #doubt: () => void;
  readonly #processRef = new ProcessRef();
  #closing: AbortController | undefined;
  #calls = 0;
  #onIdle: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  /** Takes ownership of `guest`, unless it is a connection that several clients share. */
  constructor(
    place: SharedSurroundings,
    guest: RemoteClient | HostConnection,
    onClosed: () => void = () => undefined,
    explain: (error: EngineError) => EngineError = (error) => error,
  ) {
    super();
    this.#explain = explain;
    this.#engine = place;
    this.#doubt = doubter(place);
    const connection = guest instanceof HostConnection ? guest : new HostConnection(guest);
    this.#connection = connection;
    this.standby = connection.client.standby = place.standby;
    connection.onSession ??= sessionHolder(place);
    this.#release = async () => {
      if (connection !== guest) await connection.close();
      onClosed();
    };
  }

  /** @internal */
  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: CallOptions,
  ): Promise<T> {
    const connection = this.#connection;
    return this.#route(
      (host) => host.carry(command, options),
      () =>
        this.#engine.exactlyOnce
          ? connection.writeOnce(command, options)
          : connection.write(command, options),
      finish,
    );
  }

  /**
   * Bypasses the shared session and its queue. The sender retries the command itself, and a lease
   * renewal must not wait behind a burst of writes.
   * @internal
   */
  override carry(command: Uint8Array, options?: CallOptions): Promise<KvWriteOutcome> {
    return this.#route(
      (host) => host.carry(command, options),
      () => this.#connection.client.carry(command, options),
    );
  }

  /** @internal */
  override execute(
    command: KvCommand | LeasePutCommand,
    options?: CallOptions,
  ): Promise<KvOutcome> {
    // Sessions are built on these commands, and their senders retry them, so send them directly.
    const isPlain =
      command.kind === "leaseKeepAlive" || (command.kind === "leaseGrant" && command.session);
    return isPlain ? this.#executePlain(command, options) : super.execute(command, options);
  }

  async #executePlain(command: KvCommand, options: CallOptions | undefined): Promise<KvOutcome> {
    return await this.carry(encodeKvWrite(this.slab, command), options);
  }

  override get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    return this.#read((client, rest) => client.get(key, rest), options);
  }

  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    return this.#read((client, rest) => client.getMulti(keys, rest), options);
  }

  scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    return this.#read((client, rest) => client.scanPrefix(prefix, rest), options);
  }

  /** @internal */
  query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    return this.#read((client, rest) => client.query(query, rest), options);
  }

  listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    return this.#route(
      (host) => host.listMembers(options),
      () => this.#connection.read((rest) => this.#membersAtHost(rest), options),
    );
  }

  /** Prefers the control service, because the others list the socket as the host's address. */
  async #membersAtHost(options: CallOptions | undefined): Promise<readonly MemberInfo[]> {
    CLIENT_CALLS.listMembers(options);
    const { client, timeoutMs } = this.#connection;
    const caller = this.#engine.link?.controlCaller?.();
    if (caller === undefined) return await client.listMembers(options);
    const bounds = { signal: options?.signal, timeoutMs: options?.timeoutMs ?? timeoutMs };
    try {
      const result = await callHost(caller, { method: "admin.members", args: [] }, bounds);
      return (result as ClusterMembers).members;
    } catch (error) {
      if (!isEngineError(error, "UNIMPLEMENTED")) throw error;
      return await client.listMembers(options);
    } finally {
      caller.close();
    }
  }

  getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    return this.#read((client, rest) => client.getLeaderId(rest), options);
  }

  /** Uses the socket even in the host, so that a watch resumes on the next host without a gap. */
  watch(selection: KeySelection, options?: WatchOptions): Watch {
    this.#checkOpen();
    const watch = this.#connection.client.watchFor(this, selection, options);
    const next = watch.next.bind(watch);
    watch.next = () =>
      this.#processRef.during(next()).then(
        (result) => {
          if (result.done && this.#engine.failure !== undefined) throw this.#engine.failure;
          return result;
        },
        (error: unknown) => {
          throw error === options?.signal?.reason ? error : restacked(this.#explained(error));
        },
      );
    return watch;
  }

  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    this.#checkOpen();
    this.#closing ??= new AbortController();
    const { client } = this.#connection;
    return client.watchMembershipUntil(this.#closing.signal, options, this.#processRef);
  }

  override async grantLease(ttlMs: number, options: GrantOptions = {}): Promise<Lease> {
    const lease = await super.grantLease(ttlMs, options);
    // A caller-chosen id could be reused by another client before our death is detected.
    const isOwn = options.id === undefined || options.id === 0;
    if (isOwn && options.keepAlive !== false) this.#engine.hold(lease.id, lease.lost);
    this.#engine.granted?.(lease);
    return lease;
  }

  async openSession(options?: SessionOptions): Promise<ClientSession> {
    this.#checkOpen();
    const host = { client: this, clock: this.clock, sessions: this.sessions };
    const session = await this.#processRef.during(openSession(host, options));
    sessionHolder(this.#engine)(session);
    return session;
  }

  close(): Promise<void> {
    this.#closed ??= this.#processRef.during(this.#close());
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.endLeases();
    this.#closing?.abort();
    this.#connection.client.endWatchesOf(this);
    if (this.#calls > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    await this.#release();
  }

  #read<T, Options extends CallOptions>(
    call: (client: AbstractKvClient, options: Options | undefined) => Promise<T>,
    options: Options | undefined,
  ): Promise<T> {
    const connection = this.#connection;
    return this.#route(
      (host) => call(host, options),
      () => connection.read((rest) => call(connection.client, rest), options),
    );
  }

  /**
   * Calls the local engine if this process is the host, or the next host once it has closed. Adds
   * only one promise, which matters to a put in the host.
   */
  #route<T, Result = T>(
    here: (host: AbstractKvClient) => Promise<T>,
    elsewhere: () => Promise<T>,
    finish = asIs as (value: T) => Result,
  ): Promise<Result> {
    if (this.#closed !== undefined || this.#engine.isClosed)
      return Promise.reject(this.#closedError());
    this.#processRef.enter();
    this.#calls += 1;
    const { hosted } = this.#engine;
    if (hosted === undefined) return this.#callHost(elsewhere, finish);
    return attempted(here, hosted).then(
      (value) => {
        this.#leave();
        return finish(value);
      },
      (error: unknown) => {
        const isLeft = isEngineError(error, "CLOSED") && error.outcome === "rejected";
        if (isLeft && !this.#engine.isClosed) return this.#callHost(elsewhere, finish);
        this.#leave();
        throw isEngineError(error) ? restacked(this.#explain(error)) : error;
      },
    );
  }

  /** Ends the call that `#route` has counted. */
  #callHost<T, Result>(elsewhere: () => Promise<T>, finish: (value: T) => Result): Promise<Result> {
    const { slowCalls } = this.#connection;
    const group = slowCalls.enter(this.#doubt);
    return attempted(elsewhere, undefined).then(
      (value) => {
        slowCalls.leave(group);
        this.#leave();
        return finish(value);
      },
      (error: unknown) => {
        slowCalls.leave(group);
        this.#leave();
        throw restacked(this.#explained(error));
      },
    );
  }

  #leave(): void {
    this.#processRef.leave();
    this.#calls -= 1;
    if (this.#calls === 0) this.#onIdle?.();
  }

  /** Adds what the engine knows about the cause of an error, preserving its outcome. */
  #explained(error: unknown): unknown {
    const { failure } = this.#engine;
    if (!isEngineError(error)) return error;
    if (failure === undefined) return this.#explain(error);
    if (error.outcome === "rejected") return failure;
    const message = `the engine stopped before the write was acknowledged: ${failure.message}`;
    return new EngineError("OUTCOME_UNKNOWN", message, { cause: failure });
  }

  #checkOpen(): void {
    if (this.#closed !== undefined || this.#engine.isClosed) throw this.#closedError();
  }

  #closedError(): EngineError {
    return this.#engine.failure ?? new EngineError("CLOSED", "the client is closed");
  }
}

/** Calls `call`, and turns an exception into a rejection. */
function attempted<Argument, T>(
  call: (argument: Argument) => Promise<T>,
  argument: Argument,
): Promise<T> {
  try {
    return call(argument);
  } catch (error) {
    return Promise.reject(error);
  }
}

function asIs(value: unknown): unknown {
  return value;
}

// These are not methods, because the connection keeps the functions and must not keep a client alive.

/** Returns a function that ties a session to this process until it expires or is closed. */
function sessionHolder(engine: SharedSurroundings): (session: ClientSession) => void {
  return (session) => {
    const ended = new AbortController();
    session.expired.addEventListener("abort", () => ended.abort(), { once: true });
    session.onClose(() => ended.abort());
    engine.hold(session.id, ended.signal);
  };
}

function doubter(engine: SharedSurroundings): () => void {
  return () => engine.doubt?.();
}
