import { EngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { briefCopy } from "../argument-bytes.ts";
import { hasOptions, rejectOptions } from "../arguments/no-options.ts";
import type {
  Bytes,
  CallOptions,
  MemberInfo,
  MembershipSnapshot,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../client-types.ts";
import type { KeySelection } from "../key-selection.ts";
import { traced, tracedError } from "../traced.ts";
import type { Watch, WatchOptions } from "../watch-types.ts";
import type { AbstractKvClient } from "./abstract-kv-client.ts";
import { type Backend, backendOver } from "./backend.ts";
import { CLIENT_CALLS } from "./client-calls.ts";
import { EncodingClient } from "./encoding-client.ts";
import type { KvWriteOutcome, WriteOptions } from "./kv-port.ts";

/**
 * The one implementation of `EngineClient`. It checks and copies the arguments, adds the caller's
 * stack to errors, and ends its streams and leases when it closes. A `Backend` carries the calls.
 * @internal
 */
export abstract class BackendClient extends EncodingClient {
  protected readonly clock: Clock;
  readonly #backend: Backend;
  #watches: Set<{ close(): void }> | undefined;
  #closing: AbortController | undefined;
  #isClosed = false;
  #closed: Promise<void> | undefined;

  constructor(backend: Backend) {
    super(backend);
    this.#backend = backend;
    this.clock = backend.clock;
  }

  /** Returns the backend behind `client`, so that another backend can skip the client. @internal */
  static backendOf(client: AbstractKvClient): Backend {
    return #backend in client ? client.#backend : backendOver(client);
  }

  /** @internal */
  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: WriteOptions,
  ): Promise<T> {
    try {
      this.checkOpen();
      return this.#backend.write(command, finish, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** See `EngineClient.get`. */
  override get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    try {
      this.checkOpen();
      CLIENT_CALLS.get(options);
      const backend = this.#backend;
      return (
        backend.get?.(key, options) ??
        backend.read([briefCopy(key, "key")], options).then(first, (error: unknown) => {
          throw tracedError(error, options?.signal);
        })
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** See `EngineClient.getMulti`. */
  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    return this.#call(options, () => {
      CLIENT_CALLS.keys({ keys });
      CLIENT_CALLS.getMulti(options);
      const copies = keys.map((key) => briefCopy(key, "key"));
      return this.#backend.read(copies, options);
    });
  }

  /** See `EngineClient.scanPrefix`. */
  scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    return this.#call(options, () => {
      CLIENT_CALLS.scanPrefix(options);
      return this.#backend.scan(briefCopy(prefix, "prefix"), options);
    });
  }

  /** Runs a low-level query. Use `range` or `leaseTimeToLive` instead. */
  query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    try {
      this.checkOpen();
      return this.#backend.query(query, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** See `EngineClient.listMembers`. */
  listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    return this.#call(options, () => {
      CLIENT_CALLS.listMembers(options);
      return this.#backend.members(options);
    });
  }

  /** See `EngineClient.getLeaderId`. */
  getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    return this.#call(options, () => {
      CLIENT_CALLS.getLeaderId(options);
      return this.#backend.leaderId(options);
    });
  }

  /** See `EngineClient.watch`. */
  watch(selection: KeySelection, options?: WatchOptions): Watch {
    this.checkOpen();
    checkWatch(options);
    this.#watches ??= new Set();
    return this.#backend.watch(selection, options ?? {}, { streams: this.#watches });
  }

  /** See `EngineClient.watchMembership`. */
  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    this.checkOpen();
    CLIENT_CALLS.watchMembership(options);
    this.#closing ??= new AbortController();
    return this.#backend.membership(options ?? {}, this.#closing.signal);
  }

  /** See `EngineClient.close`. */
  close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    this.endLeases();
    this.#isClosed = true;
    this.#closing?.abort();
    for (const watch of [...(this.#watches ?? [])]) watch.close();
    const closeBackend = () => this.#backend.close();
    this.#closed ??= this.lastWork?.then(closeBackend) ?? closeBackend();
    return this.#closed;
  }

  /** @internal */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  protected checkOpen(): void {
    if (this.#isClosed) throw new EngineError("CLOSED", "the client is closed");
  }

  #call<T>(options: CallOptions | undefined, call: () => Promise<T>): Promise<T> {
    try {
      this.checkOpen();
      return traced(call(), options);
    } catch (error) {
      return Promise.reject(error);
    }
  }
}

function first<T>(values: readonly T[]): T | undefined {
  return values[0];
}

/** Throws if the options of `watch` are invalid, or their signal has aborted. */
export function checkWatch(options: WatchOptions | undefined): void {
  CLIENT_CALLS.watch(options);
  options?.signal?.throwIfAborted();
  const from = options?.fromRevision;
  if (from === undefined || (Number.isSafeInteger(from) && from >= 1)) return;
  throw new EngineError("INVALID_REQUEST", `fromRevision must be a positive integer, got ${from}`);
}
