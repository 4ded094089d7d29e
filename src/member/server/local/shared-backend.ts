import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { ClusterMembers } from "../../../client/api/admin/cluster-admin.ts";
import { briefCopy } from "../../../client/api/argument-bytes.ts";
import type {
  Bytes,
  CallOptions,
  MemberInfo,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../../../client/api/client-types.ts";
import type { KeySelection } from "../../../client/api/key-selection.ts";
import type { AbstractKvClient } from "../../../client/api/kv/abstract-kv-client.ts";
import type { Backend, MembershipStream, Values } from "../../../client/api/kv/backend.ts";
import { BackendClient } from "../../../client/api/kv/backend-client.ts";
import type {
  KvWriteOutcome,
  ReservedWrite,
  WriteOptions,
  WriteOrder,
} from "../../../client/api/kv/kv-port.ts";
import type { Lease } from "../../../client/api/kv/lease.ts";
import type { Standby } from "../../../client/api/kv/standby.ts";
import type { StreamOwner } from "../../../client/api/single-reader.ts";
import { restacked } from "../../../client/api/traced.ts";
import type { Watch, WatchOptions } from "../../../client/api/watch-types.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { callHost } from "../control/control-service.ts";
import { ProcessRef } from "../process-ref.ts";
import type { GuestLink } from "./guest-link.ts";
import type { HostConnection } from "./host-connection.ts";

/** The state of a shared engine that its clients depend on. */
export interface SharedSurroundings {
  /** A client of the in-process engine, while this process is the host. */
  readonly hosted: AbstractKvClient | undefined;
  readonly isClosed: boolean;
  /** The error that stopped the engine, if it failed. */
  readonly failure?: EngineError | undefined;
  readonly exactlyOnce: boolean;
  /** See `WriteRoute.hostsMember`. @internal */
  readonly hostsMember?: boolean;
  /** See `WriteRoute.lacksMajority`. @internal */
  readonly lacksMajority?: boolean;
  readonly link?: Pick<GuestLink, "controlCaller">;
  /** @internal */
  readonly standby?: Standby | undefined;
  /** Ties a lease to this process until `lost` aborts. */
  hold(lease: number, lost: AbortSignal): void;
  /** Called with each new lease. */
  granted?(lease: Lease): void;
  /** Called when a request has waited unusually long for the host process. */
  doubt?(): void;
  /** Called with each result from the socket. The result waits for the returned promise. @internal */
  responded?(): Promise<void> | undefined;
}

const inOrder: WriteOptions = { keepsOrder: true };

/**
 * Calls the engine's own backend while this process is the host. Otherwise it calls the host
 * process, and fails over to the next host if that one exits.
 */
export class SharedBackend implements Backend, WriteOrder {
  readonly clock = nodeClock;
  /** Counts the calls in flight. */
  readonly calls: ProcessRef;
  readonly #engine: SharedSurroundings;
  readonly #connection: HostConnection;
  readonly #explain: (error: EngineError) => EngineError;
  readonly #doubt: () => void;

  /** `explain` adds context to an error, such as whose settings caused it. */
  constructor(
    engine: SharedSurroundings,
    connection: HostConnection,
    explain: (error: EngineError) => EngineError,
  ) {
    this.calls = new ProcessRef(connection.holds);
    this.#engine = engine;
    this.#connection = connection;
    this.#explain = explain;
    this.#doubt = doubter(engine);
  }

  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: WriteOptions | undefined,
  ): Promise<T> {
    this.checkOpen();
    this.calls.enter();
    const { writes } = this.#connection;
    if (writes.flushBatch !== undefined) writes.beforeNextWrite(undefined);
    const { hosted } = this.#engine;
    const order = hosted === undefined ? 0 : writes.beginDirect(hosted);
    if (hosted === undefined || order === 0)
      return this.#awaitHost(writes.add(command, finish, options));
    const bounds = options === undefined ? inOrder : { ...options, keepsOrder: true };
    return attempted(() => BackendClient.backendOf(hosted).write(command, finish, bounds)).then(
      (result) => {
        writes.endDirect(order, true);
        return this.#onResult(result);
      },
      (error: unknown) => {
        if (this.#hasLeft(error))
          return this.#awaitHost(writes.takeBack(order, command, finish, options, error));
        writes.endDirect(order, !isEngineError(error) || error.outcome === "unknown");
        return this.#onError(error);
      },
    );
  }

  lendCommand(bytes: number): Uint8Array | undefined {
    const { hosted } = this.#engine;
    return hosted && BackendClient.backendOf(hosted).lendCommand?.(bytes);
  }

  beforeNextWrite(flush: (() => void) | undefined): void {
    this.#connection.writes.beforeNextWrite(flush);
  }

  reserve(): ReservedWrite {
    this.checkOpen();
    const { carry, cancel } = this.#connection.writes.reserve();
    const counted = (command: Uint8Array): Promise<KvWriteOutcome> => {
      this.calls.enter();
      return this.#awaitHost(carry(command));
    };
    return { carry: counted, cancel };
  }

  /** Like `write`, but outside the order of the program's writes and their session. */
  writeDirectly<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: WriteOptions | undefined,
  ): Promise<T> {
    const write = (backend: Backend): Promise<T> => backend.write(command, finish, options);
    return this.#route(write, () => write(this.#connection.backend), options?.mayBeHeld);
  }

  get(key: Bytes, options: ReadOptions | undefined): Promise<Values[number]> | undefined {
    if (this.#engine.hosted === undefined) return undefined;
    // The call may be repeated at the next host, after the caller has reused its array.
    const own = typeof key === "string" ? key : briefCopy(key, "key");
    const get = (backend: Backend, rest: ReadOptions | undefined) =>
      backend.get?.(own, rest) ?? backend.read([briefCopy(own, "key")], rest).then(([one]) => one);
    return this.#read(get, options);
  }

  read(keys: readonly Uint8Array[], options: ReadOptions | undefined): Promise<Values> {
    return this.#read((backend, rest) => backend.read(keys, rest), options);
  }

  scan(prefix: Uint8Array, options: ReadOptions | undefined): Promise<ScanResult> {
    return this.#read((backend, rest) => backend.scan(prefix, rest), options);
  }

  query(query: KvQuery, options: Parameters<Backend["query"]>[1]): Promise<KvQueryResult> {
    return this.#read((backend, rest) => backend.query(query, rest), options, options?.mayBeHeld);
  }

  /** Uses the socket even in the host, so that a watch resumes on the next host without a gap. */
  watch(selection: KeySelection, options: WatchOptions, { streams }: StreamOwner): Watch {
    this.checkOpen();
    const explain = (error: unknown): unknown =>
      error === undefined ? this.#engine.failure : this.#explained(error);
    const owner = { streams, keepAlive: this.calls, explain };
    return this.#connection.backend.watch(selection, options, owner);
  }

  members(options: CallOptions | undefined): Promise<readonly MemberInfo[]> {
    return this.#route(
      (host) => host.members(options),
      () => this.#connection.read((rest) => this.#membersAtHost(rest), options),
    );
  }

  leaderId(options: CallOptions | undefined): Promise<NodeId | undefined> {
    return this.#read((backend, rest) => backend.leaderId(rest), options);
  }

  membership(options: WatchMembershipOptions, closing: AbortSignal): MembershipStream {
    this.checkOpen();
    const explain = (error: unknown): unknown => error && this.#explained(error);
    return this.#connection.client.watchMembershipUntil(closing, options, this.calls, explain);
  }

  close(): Promise<void> {
    return this.calls.released();
  }

  /** Throws if the engine has closed or failed. */
  checkOpen(): void {
    if (!this.#engine.isClosed) return;
    throw this.#engine.failure ?? new EngineError("CLOSED", "the client is closed");
  }

  /** Prefers the control service, because the others list the socket as the host's address. */
  async #membersAtHost(options: CallOptions | undefined): Promise<readonly MemberInfo[]> {
    const { backend, timeoutMs } = this.#connection;
    const caller = this.#engine.link?.controlCaller?.();
    if (caller === undefined) return await backend.members(options);
    const bounds = { signal: options?.signal, timeoutMs: options?.timeoutMs ?? timeoutMs };
    try {
      const result = await callHost(caller, { method: "admin.members", args: [] }, bounds);
      return (result as ClusterMembers).members;
    } finally {
      caller.close();
    }
  }

  #read<T>(
    call: (backend: Backend, options: ReadOptions | undefined) => Promise<T>,
    options: ReadOptions | undefined,
    mayBeHeld?: boolean,
  ): Promise<T> {
    const connection = this.#connection;
    return this.#route(
      (host) => call(host, options),
      () => connection.read((rest) => attempted(() => call(connection.backend, rest)), options),
      mayBeHeld,
    );
  }

  /**
   * Calls the local engine if this process is the host, or the next host once it has closed. Adds
   * only one promise, which matters to a put in the host.
   */
  #route<T>(
    here: (host: Backend) => Promise<T>,
    elsewhere: () => Promise<T>,
    mayBeHeld = false,
  ): Promise<T> {
    this.checkOpen();
    this.calls.enter();
    const { hosted } = this.#engine;
    if (hosted === undefined) return this.#awaitHost(attempted(elsewhere), mayBeHeld);
    return attempted(() => here(BackendClient.backendOf(hosted))).then(this.#onResult, (error) =>
      this.#hasLeft(error)
        ? this.#awaitHost(attempted(elsewhere), mayBeHeld)
        : this.#onError(error),
    );
  }

  /** Whether the local engine has refused a call because another process is to host. */
  #hasLeft(error: unknown): error is EngineError {
    return isEngineError(error, "CLOSED") && error.outcome === "rejected" && !this.#engine.isClosed;
  }

  #onError(error: unknown): never {
    this.calls.leave();
    throw isEngineError(error) ? restacked(this.#explain(error)) : error;
  }

  readonly #onResult = <T>(result: T): T => {
    this.calls.leave();
    return result;
  };

  /** Ends a call that `calls` has counted. */
  #awaitHost<T>(response: Promise<T>, mayBeHeld = false): Promise<T> {
    const { slowCalls } = this.#connection;
    const group = mayBeHeld ? undefined : slowCalls.enter(this.#doubt);
    return response.then(
      (result) => {
        if (group !== undefined) slowCalls.leave(group);
        const named = this.#engine.responded?.();
        return named?.then(() => this.#onResult(result)) ?? this.#onResult(result);
      },
      (error: unknown) => {
        if (group !== undefined) slowCalls.leave(group);
        this.calls.leave();
        throw restacked(this.#explained(error));
      },
    );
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
}

/** Calls `call`, and turns an exception into a rejection. */
function attempted<T>(call: () => Promise<T>): Promise<T> {
  try {
    return call();
  } catch (error) {
    return Promise.reject(error);
  }
}

/** Not a method, because the connection keeps the function and must not keep a client alive. */
function doubter(engine: SharedSurroundings): () => void {
  return () => engine.doubt?.();
}
