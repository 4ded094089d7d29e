import type {
  Bytes,
  CallOptions,
  ClientSession,
  KeySelection,
  MemberInfo,
  MembershipSnapshot,
  ReadOptions,
  ScanResult,
  SessionOptions,
  Watch,
  WatchMembershipOptions,
  WatchOptions,
} from "@d-engine/client";
import {
  Changes,
  CLIENT_CALLS,
  EncodingClient,
  type KvWriteOutcome,
  keyArgument,
  openSession,
  spanOf,
  traced,
} from "@d-engine/client/internal";
import { type KvQuery, type KvQueryResult, keyToString, Slab } from "@d-engine/codec";
import { type Clock, EngineError, type NodeId } from "@d-engine/core";
import { type KvStateMachine, lowestByte, type WriteOutcome } from "@d-engine/kv";
import type { KvNode } from "../kv-node/kv-node.js";
import { membershipSource } from "../kv-node/membership-source.js";
import type { Ranges } from "../kv-node/wall-clock-expiry.js";
import { BackpressureQueue, QUEUE_LIMITS } from "./backpressure-queue.js";
import { EmbeddedWatch, type EmbeddedWatchOwner } from "./embedded-watch.js";
import { LongTasks } from "./long-tasks.js";
import { ProcessRef } from "./process-ref.js";

/**
 * Client for an engine in the same process. There is no network hop, and a request is copied only
 * once, into the log. On a non-leader, writes and lease reads reject with `NOT_LEADER` and a leader
 * hint. If the node is overloaded, a call waits until its deadline and then rejects with
 * `RATE_LIMITED`.
 *
 * @example
 * const client = engine.client();
 * await client.put("config/rate", "100");
 * await client.getString("config/rate"); // "100"
 */
export class EmbeddedClient extends EncodingClient {
  protected readonly clock: Clock;
  readonly #node: KvNode;
  readonly #watches = new Set<EmbeddedWatch>();
  readonly #copies = new Slab();
  readonly #keepAlive: ProcessRef;
  readonly #closing = new AbortController();
  readonly #watchOwner: EmbeddedWatchOwner;
  readonly #writes: BackpressureQueue;
  readonly #reads: BackpressureQueue;
  #closed = false;

  constructor(node: KvNode) {
    super();
    this.#node = node;
    this.clock = node.driver.time.clock;
    this.#keepAlive = new ProcessRef(this.clock);
    const { counters, options } = node.driver;
    const crowdedBytes = options.pendingProposalBytesMax / 4;
    const line = {
      clock: this.clock,
      keepAlive: this.#keepAlive,
      rejectedCount: () => counters.rateLimited + counters.logFull,
      appendFailureCount: () => counters.proposalsRefused,
      timeoutMs: options.requestTimeoutMs,
      retryAfterMs: options.retryAfterMs,
      ...QUEUE_LIMITS,
    };
    this.#writes = new BackpressureQueue({
      ...line,
      isOverloaded: () => node.driver.metrics().pendingProposalBytes > crowdedBytes,
    });
    this.#reads = new BackpressureQueue({ ...line, isOverloaded: () => false });
    this.#watchOwner = {
      keepAlive: this.#keepAlive,
      tasks: new LongTasks(this.clock),
      open: (spec, options) => node.watch(spec, options),
      copy: (value) => this.#copies.copy(value),
      ended: (watch) => this.#watches.delete(watch),
    };
  }

  /** @internal */
  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: CallOptions,
  ): Promise<T> {
    if (this.#closed) return Promise.reject(closedError());
    const attempt = (bounds: CallOptions | undefined): Promise<T> =>
      this.#node.writeWith(command, finish as (outcome: WriteOutcome) => T, bounds);
    return this.#writes.run(attempt, command.length, options);
  }

  override get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    let stored: string;
    try {
      this.#checkOpen();
      CLIENT_CALLS.get(options);
      stored = this.#storedKey(key);
    } catch (error) {
      return Promise.reject(error);
    }
    const node = this.#node;
    if (node.isEventual(options)) {
      return this.#read(() => this.#copy(node.unexpiredValue(stored)), options, undefined);
    }
    const ranges = () => [{ from: stored, to: stored + lowestByte }];
    return this.#read((store) => this.#copy(store.getByString(stored)), options, ranges);
  }

  /**
   * Reads without waiting. Returns `undefined` if the key has expired but is still stored, and for
   * a lease read if there is no valid leader lease.
   */
  getAtOnce(key: Bytes, level: "eventual" | "lease"): Promise<Uint8Array | undefined> | undefined {
    try {
      this.#checkOpen();
      const node = this.#node;
      const stored = this.#storedKey(key);
      if (node.hasExpired(stored)) return undefined;
      return node.driver.readAtOnce(level, () => this.#copy(node.store.getByString(stored)));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    let owned: Uint8Array[];
    try {
      this.#checkOpen();
      CLIENT_CALLS.keys({ keys });
      CLIENT_CALLS.getMulti(options);
      owned = keys.map((key) => this.#ownKey(key));
    } catch (error) {
      return Promise.reject(error);
    }
    const node = this.#node;
    const serve = () => node.valuesOf(owned, options).map((value) => this.#copy(value));
    return this.#read(serve, options, () => node.rangesToAwait(owned, options));
  }

  async scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    this.#checkOpen();
    CLIENT_CALLS.scanPrefix(options);
    const owned = this.#copies.copy(keyArgument.of(prefix, "prefix"));
    const take = (key: Uint8Array, value: Uint8Array) => ({ key, value: this.#copies.copy(value) });
    const scan = (bounds: CallOptions | undefined) => this.#node.scanWith(owned, take, bounds);
    return await traced(this.#reads.run(scan, 0, options), options);
  }

  /**
   * Returns this node's current value for `key`, like a synchronous `eventual` read. Throws
   * `EngineError` `CLOSED` if the engine is not running.
   */
  getLocal(key: Bytes): Uint8Array | undefined {
    this.#checkOpen();
    this.#node.driver.checkServingData();
    return this.#copy(this.#node.unexpiredValue(this.#storedKey(key)));
  }

  openSession(options?: SessionOptions): Promise<ClientSession> {
    return openSession({ client: this, clock: this.clock, sessions: this.sessions }, options);
  }

  async query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    this.#checkOpen();
    return await this.#reads.run((bounds) => this.#node.query(query, bounds), 0, options);
  }

  /** Watches the changes that this node applies, in any role, without contacting other nodes. */
  watch(selection: KeySelection, options?: WatchOptions): Watch {
    this.#checkOpen();
    CLIENT_CALLS.watch(options);
    const watch = new EmbeddedWatch(this.#watchOwner, spanOf(selection), options ?? {});
    if (!watch.isOver) this.#watches.add(watch);
    return watch;
  }

  async listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    CLIENT_CALLS.listMembers(options);
    options?.signal?.throwIfAborted();
    this.#checkOpen();
    const { configuration, nodeId, role, leaderId } = this.#node.status();
    return configuration.members.map(({ id, address, status, zone }) => {
      const known = id === nodeId ? role : id === leaderId ? "leader" : undefined;
      return { id, address, status, role: known, ...(zone === undefined ? {} : { zone }) };
    });
  }

  async getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    CLIENT_CALLS.getLeaderId(options);
    options?.signal?.throwIfAborted();
    this.#checkOpen();
    return this.#node.driver.leader.current?.leaderId;
  }

  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    this.#checkOpen();
    CLIENT_CALLS.watchMembership(options);
    return new Changes(membershipSource(this.#node.driver), {
      signal: options?.signal,
      closing: this.#closing.signal,
      keepAlive: this.#keepAlive,
    });
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#closing.abort();
    for (const watch of [...this.#watches]) watch.close();
    this.endLeases();
    await Promise.all([this.#writes.emptied(), this.#reads.emptied()]);
    await this.#node.driver.settled();
  }

  #read<T>(
    serve: (store: KvStateMachine) => T,
    options: ReadOptions | undefined,
    ranges: Ranges | undefined,
  ): Promise<T> {
    const read = (bounds: ReadOptions | undefined) => this.#node.readWith(serve, bounds, ranges);
    return traced(this.#reads.run(read, 0, options), options);
  }

  /**
   * Whether `key` is an ASCII string of valid length. The store indexes such a key by the same
   * string, so a read can skip encoding and decoding it.
   */
  #isOneByteKey(key: Bytes): key is string {
    if (typeof key !== "string" || key.length === 0) return false;
    if (key.length > this.#node.store.limits.keyBytesMax) return false;
    for (let at = 0; at < key.length; at++) if (key.charCodeAt(at) > 0x7f) return false;
    return true;
  }

  /** Converts `key` to the store's string form, which the caller cannot modify later. */
  #storedKey(key: Bytes): string {
    if (this.#isOneByteKey(key)) return key;
    const bytes = keyArgument.of(key, "key");
    this.#node.checkKey(bytes);
    return keyToString(bytes);
  }

  #ownKey(key: Bytes): Uint8Array {
    const bytes = keyArgument.of(key, "key");
    this.#node.checkKey(bytes);
    return this.#copies.copy(bytes);
  }

  /** Copies a value for the user, because the store shares its bytes with the log. */
  #copy(value: Uint8Array | undefined): Uint8Array | undefined {
    return value === undefined ? undefined : this.#copies.copy(value);
  }

  #checkOpen(): void {
    if (this.#closed) throw closedError();
  }
}

function closedError(): EngineError {
  return new EngineError("CLOSED", "this client is closed");
}
