import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { KvCommand, KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import type { LeasePutCommand } from "../../../wire/codec/put-command.ts";
import { declareOptions } from "../arguments/declare-call.ts";
import { checkNoOptions } from "../arguments/no-options.ts";
import {
  type Bytes,
  CALL_CHECKS,
  type CallOptions,
  type MemberInfo,
  type MembershipSnapshot,
  type PutResult,
  READ_CHECKS,
  type ReadOptions,
  type ScanResult,
  type WatchMembershipOptions,
} from "../client-types.ts";
import type { CompareAndSwapOptions, EngineClient, PutOptions } from "../engine-client.ts";
import { type KeySelection, spanOf } from "../key-selection.ts";
import type { RecipeScope } from "../recipe-scope.ts";
import type { ClientSession } from "../sessions/client-session.ts";
import type { SessionOptions } from "../sessions/session-options.ts";
import { systemClock } from "../system-clock.ts";
import { toBytes, toText } from "../to-bytes.ts";
import { traced } from "../traced.ts";
import type { Watch, WatchOptions } from "../watch-types.ts";
import type {
  KvOutcome,
  KvPort,
  KvWriteOutcome,
  WriteOptions,
  WriteOrder,
  WritePort,
} from "./kv-port.ts";
import {
  checkGrantLease,
  type GrantOptions,
  Lease,
  type LeaseStatus,
  leaseIdOf,
  type TimeToLiveOptions,
  timeToLive,
} from "./lease.ts";
import { LeaseTime } from "./lease-time.ts";
import {
  checkPages,
  checkRange,
  type KeyRange,
  nextPage,
  type PagesOptions,
  type RangeOptions,
  rangeQuery,
  toRangeResult,
} from "./range.ts";
import type { Standby } from "./standby.ts";
import { Txn } from "./txn.ts";

const checkDeleteRange = declareOptions<CallOptions>("deleteRange", CALL_CHECKS);
const checkCompact = declareOptions<CallOptions>("compact", CALL_CHECKS);
const checkLeases = declareOptions<ReadOptions>("leases", READ_CHECKS);

interface FailingEngine {
  readonly reason?: EngineError | undefined;
  /** Calls `listener` if the engine fails. Returns a function that unsubscribes. */
  onFailure(listener: (reason: EngineError) => void): () => void;
}

/**
 * Base class of all clients. It builds the derived reads, shorthands and store operations on a few
 * primitives, so that embedded and remote clients behave the same.
 *
 * A subclass may override `get` if it has a faster path than a single-key `getMulti`.
 * @internal
 */
export abstract class AbstractKvClient implements EngineClient, KvPort, WritePort {
  abstract put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult>;
  abstract delete(key: Bytes, options?: CallOptions): Promise<boolean>;
  abstract compareAndSwap(
    key: Bytes,
    expected: Bytes | undefined,
    value: Bytes,
    options?: CompareAndSwapOptions,
  ): Promise<boolean>;
  abstract getMulti(
    keys: readonly Bytes[],
    options?: ReadOptions,
  ): Promise<(Uint8Array | undefined)[]>;
  abstract scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult>;
  abstract listMembers(options?: CallOptions): Promise<readonly MemberInfo[]>;
  abstract getLeaderId(options?: CallOptions): Promise<NodeId | undefined>;
  abstract watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined>;
  abstract close(): Promise<void>;

  abstract execute(command: KvCommand | LeasePutCommand, options?: CallOptions): Promise<KvOutcome>;
  abstract carry(command: Uint8Array, options?: WriteOptions): Promise<KvWriteOutcome>;
  abstract query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult>;
  abstract watch(selection: KeySelection, options?: WatchOptions): Watch;
  abstract openSession(options?: SessionOptions): Promise<ClientSession>;

  /**
   * Returns the clock of `client`. Code built on a client must use this clock for delays and
   * deadlines, so that it also works in simulated time.
   */
  static clockOf(client: object): Clock {
    return client instanceof AbstractKvClient ? client.clock : systemClock;
  }

  /**
   * Ends the leases of `client` as soon as the embedded engine fails, since they can no longer be
   * renewed. If `engine` is another client, that client's engine (if any) is used.
   */
  static endLeasesWith(client: AbstractKvClient, engine: FailingEngine | AbstractKvClient): void {
    client.#engine = engine instanceof AbstractKvClient ? engine.#engine : engine;
  }

  /** Set by an engine that can keep leases alive through a blocked event loop. @internal */
  standby: Standby | undefined;
  /** Whether a lost response is recovered without the caller opening a session. @internal */
  writesExactlyOnce = false;
  /** Set by a client whose writes take effect in the order of the calls. @internal */
  writeOrder: WriteOrder | undefined;
  protected abstract readonly clock: Clock;
  protected readonly sessions = new Set<{ abandon(): void }>();
  protected lastWork: Promise<void> | undefined;
  readonly #leases = new Set<Lease>();
  #engine: FailingEngine | undefined;
  #scope: RecipeScope | undefined;
  #sharesLeases = false;
  #leasesMax = leasesMax;
  #closeListeners: Set<() => void> | undefined;

  /** The scope of the engine that this client belongs to, if it is in this process. @internal */
  get recipeScope(): RecipeScope | undefined {
    return this.#scope;
  }

  /** The error that has stopped this client's engine for good, if it has failed. @internal */
  get engineFailure(): EngineError | undefined {
    return this.#engine?.reason;
  }

  /** Equal for all clients of one engine. A remote client has its own. @internal */
  get storeKey(): object {
    return this.#scope?.engine ?? this;
  }

  /** Equal for remote clients that were given the same endpoints. @internal */
  get storeAddress(): string | undefined {
    return undefined;
  }

  /** The client that grants the leases of this client's recipes. @internal */
  get leaseOwner(): AbstractKvClient {
    return this.#sharesLeases && this.#scope !== undefined ? this.#scope.leaseOwner : this;
  }

  /** @internal */
  joinScope(scope: RecipeScope | undefined, sharesLeases: boolean): void {
    this.#scope = scope;
    this.#sharesLeases = sharesLeases;
  }

  /** Lifts the limit on open leases, for a client that grants them on behalf of others. @internal */
  withoutLeaseLimit(): this {
    this.#leasesMax = Number.POSITIVE_INFINITY;
    return this;
  }

  /** Calls `listener` when the client closes. Returns a function that unsubscribes. @internal */
  onClose(listener: () => void): () => void {
    this.#closeListeners ??= new Set();
    this.#closeListeners.add(listener);
    return () => this.#closeListeners?.delete(listener);
  }

  /** Makes `close` wait for `work`, in place of any earlier work. It must never reject. @internal */
  closeAfter(work: Promise<void>): void {
    this.lastWork = work;
  }

  /** @internal */
  get dateShiftMs(): number {
    return this.clock.dateShiftMs?.() ?? 0;
  }

  async get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    const values = await this.getMulti([key], options);
    return values[0];
  }

  async getString(key: Bytes, options?: ReadOptions): Promise<string | undefined> {
    const value = await this.get(key, options);
    return value === undefined ? undefined : toText(value, "the value");
  }

  putWithTtl(key: Bytes, value: Bytes, ttlSecs: number, options?: CallOptions): Promise<PutResult> {
    return this.put(key, value, { ...options, ttlMs: Math.round(ttlSecs * 1000) });
  }

  getLinearizable(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined> {
    return this.get(key, { ...options, consistency: "linearizable" });
  }

  getLease(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined> {
    return this.get(key, { ...options, consistency: "lease" });
  }

  getEventual(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined> {
    return this.get(key, { ...options, consistency: "eventual" });
  }

  /** Equivalent to `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async range(selection: KeySelection, given?: RangeOptions): Promise<KeyRange> {
    checkRange(given);
    const options = given ?? {};
    const query = rangeQuery(selection, options);
    return toRangeResult(query, await traced(this.query(query, options), options));
  }

  async *pages(selection: KeySelection, given?: PagesOptions): AsyncGenerator<KeyRange, undefined> {
    checkPages(given);
    const { sameRevision, ...options } = given ?? {};
    const isLatest = options.revision === undefined;
    if (sameRevision === false && !isLatest)
      throw new EngineError(
        "INVALID_REQUEST",
        "sameRevision: false cannot be combined with revision",
      );
    let query = options.countOnly ? undefined : rangeQuery(selection, options);
    if (query === undefined) {
      throw new EngineError(
        "INVALID_REQUEST",
        "countOnly cannot be used with pages(); use range() instead",
      );
    }
    if ((options.orderBy ?? "key") !== "key") {
      const message = `pages can only be ordered by key, not by ${options.orderBy}; use range`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    while (query !== undefined) {
      let reading = this.query(query, options);
      if (isLatest && query.revision !== 0) reading = reading.catch(adviseOnCompacted);
      const page = toRangeResult(query, await traced(reading, options));
      yield page;
      query = nextPage(query, page, sameRevision === false ? 0 : page.revision);
    }
  }

  txn(...extra: []): Txn {
    checkNoOptions("txn", extra);
    return new Txn(this);
  }

  async deleteRange(selection: KeySelection, options?: CallOptions): Promise<number> {
    checkDeleteRange(options);
    const { detail } = await this.execute({ kind: "deleteRange", ...spanOf(selection) }, options);
    if (detail?.kind === "deleted") return detail.deleted;
    throw new EngineError("INVALID_RESPONSE", "deleteRange response has no count", {
      outcome: "unknown",
    });
  }

  async compact(revision: number, options?: CallOptions): Promise<void> {
    checkCompact(options);
    if (!Number.isSafeInteger(revision) || revision < 1) {
      const what = `revision must be a positive integer, got ${revision}`;
      throw new EngineError("INVALID_REQUEST", what);
    }
    await this.execute({ kind: "compact", revision }, options);
  }

  grantLease(ttlMs: number, options?: GrantOptions): Promise<Lease> {
    return this.#grant(ttlMs, options);
  }

  async #grant(ttlMs: number, options: GrantOptions | undefined): Promise<Lease> {
    checkGrantLease(options);
    const { id = 0, keepAlive = true, ...bounds } = options ?? {};
    if (!Number.isSafeInteger(ttlMs) || ttlMs < 1) {
      const what = `ttlMs must be a positive integer, got ${ttlMs}`;
      throw new EngineError("INVALID_REQUEST", what);
    }
    if (this.#leases.size >= this.#leasesMax) {
      const what = `this client already has ${leasesMax} open leases; revoke some first`;
      throw new EngineError("RATE_LIMITED", what);
    }
    const { clock } = this;
    const sentMs = LeaseTime.of(clock).nowMs();
    const command = { kind: "leaseGrant", id, ttlMs, session: false } as const;
    const pausedMs = this.standby?.pausedMs;
    const { detail } = await this.execute(command, bounds);
    if (detail?.kind !== "lease") {
      throw new EngineError("INVALID_RESPONSE", "lease grant response has no lease", {
        outcome: "unknown",
      });
    }
    // The wait for the host has used up most of this lease. It has no keys, so it can just expire.
    const isSpent = LeaseTime.of(clock).nowMs() - sentMs > detail.ttlMs / 2;
    if (
      isSpent &&
      id === 0 &&
      bounds.timeoutMs === undefined &&
      this.standby?.pausedMs !== pausedMs
    )
      return await this.#grant(ttlMs, options);
    let forgetEngine: (() => void) | undefined;
    const lease = new Lease({
      port: this,
      clock,
      id: detail.id,
      ttlMs: detail.ttlMs,
      sentMs,
      keepAlive,
      hasUniqueId: id === 0,
      standby: keepAlive && id === 0 ? this.standby?.watch(detail) : undefined,
      onEnd: (ended) => {
        this.#leases.delete(ended);
        forgetEngine?.();
      },
    });
    this.#leases.add(lease);
    forgetEngine = this.#engine?.onFailure((reason) => lease.end(reason));
    return lease;
  }

  leaseTimeToLive(id: number, options?: TimeToLiveOptions): Promise<LeaseStatus | undefined> {
    return timeToLive(this, id, options);
  }

  async leases(options?: ReadOptions): Promise<readonly number[]> {
    checkLeases(options);
    const result = await traced(this.query({ kind: "leaseList" }, options), options);
    if (result.kind === "leases") return result.ids;
    throw new EngineError("INVALID_RESPONSE", "unexpected response type for a lease list request");
  }

  /** Stops renewing all leases and sessions. Call this when the client closes. @internal */
  endLeases(): void {
    for (const listener of [...(this.#closeListeners ?? [])]) listener();
    for (const session of [...this.sessions]) session.abandon();
    for (const lease of [...this.#leases]) {
      lease.end(
        new EngineError(
          "CLOSED",
          `lease ${lease.id} is no longer renewed because its client was closed`,
        ),
      );
    }
  }

  /** Puts a key with a lease, for clients that do not encode such puts themselves. */
  protected async putWithLease(
    key: Bytes,
    value: Bytes,
    options: PutOptions & { readonly lease: Lease | number },
  ): Promise<PutResult> {
    const { lease, ttlMs, ...bounds } = options;
    const id = leaseIdOf(lease, ttlMs);
    const { revision } = await this.execute(
      {
        kind: "put",
        key: new Uint8Array(toBytes(key, "key")),
        value: new Uint8Array(toBytes(value, "value")),
        lease: id,
        ttlMs: 0,
      },
      bounds,
    );
    return { revision };
  }
}

function adviseOnCompacted(cause: unknown): never {
  if (!isEngineError(cause, "COMPACTED")) throw cause;
  const message = `${cause.message}; to read each page at the latest revision, pass sameRevision: false to pages()`;
  const { oldestRevision } = cause;
  throw new EngineError("COMPACTED", message, {
    cause,
    ...(oldestRevision !== undefined && { oldestRevision }),
  });
}

/** Maximum number of open leases per client. */
const leasesMax = 10_000;
