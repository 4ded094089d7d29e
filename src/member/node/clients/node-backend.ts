import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { briefCopy, keyArgument } from "../../../client/api/argument-bytes.ts";
import { Changes } from "../../../client/api/changes.ts";
import type {
  Bytes,
  CallOptions,
  Consistency,
  MemberInfo,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../../../client/api/client-types.ts";
import { type KeySelection, spanOf } from "../../../client/api/key-selection.ts";
import type { Backend, MembershipStream, Values } from "../../../client/api/kv/backend.ts";
import type { EncodingClient } from "../../../client/api/kv/encoding-client.ts";
import type { KvWriteOutcome, WriteOptions } from "../../../client/api/kv/kv-port.ts";
import type { StreamOwner } from "../../../client/api/single-reader.ts";
import { traced } from "../../../client/api/traced.ts";
import type { Watch, WatchOptions } from "../../../client/api/watch-types.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { lowestByte } from "../../../store/kv/prefix-range.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import { isChannelQuery } from "../../../wire/codec/channel-query.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { BackpressureQueue } from "../kv-node/backpressure-queue.ts";
import type { Ranges } from "../kv-node/expiry-gate.ts";
import type { KvNode } from "../kv-node/kv-node.ts";
import { membershipSource } from "../kv-node/membership-source.ts";
import { ProcessRef } from "../kv-node/process-ref.ts";
import { queueOf, WriteLane } from "../kv-node/write-lane.ts";
import { REMOTE_WAIT_MS } from "../streams/limits.ts";
import { EmbeddedWatch, type WatchedNode } from "./embedded-watch.ts";
import type { Forwarded, LeaderLink } from "./leader-link.ts";
import { LongTasks } from "./long-tasks.ts";
import { lagOf, leaderRevision, type MemberLag } from "./member-lag.ts";
import { OrderedRoute } from "./ordered-route.ts";

type Value = Uint8Array | undefined;

/**
 * Carries calls to a node in this thread. A request is copied only once, into the log. If the node
 * is overloaded, a call waits until its deadline and then rejects with `RATE_LIMITED`.
 *
 * `link` takes writes and lease reads to the leader. Without it, they reject with `NOT_LEADER` on
 * any other node.
 */
export class NodeBackend implements Backend {
  readonly clock: Clock;
  readonly #node: KvNode;
  readonly #link: LeaderLink<EncodingClient> | undefined;
  readonly #lag: MemberLag;
  readonly #copies = new Slab();
  readonly #keepAlive: ProcessRef;
  readonly #watched: WatchedNode;
  readonly #writes: BackpressureQueue;
  readonly #reads: BackpressureQueue;
  #lane: WriteLane | undefined;
  #route: OrderedRoute | undefined;

  constructor(node: KvNode, link?: LeaderLink<EncodingClient>) {
    this.#node = node;
    this.#link = link;
    this.#lag = lagOf(node);
    this.clock = node.driver.time.clock;
    this.#keepAlive = new ProcessRef(this.clock);
    const queue = queueOf(node, this.#keepAlive);
    this.#writes = new BackpressureQueue(queue);
    this.#reads = new BackpressureQueue({ ...queue, isOverloaded: () => false });
    this.#watched = {
      tasks: new LongTasks(this.clock),
      open: (spec) => node.watch(spec),
      copy: (value) => this.#copies.copy(value),
    };
  }

  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: WriteOptions | undefined,
  ): Promise<T> {
    const node = this.#node;
    const finishHere = finish as (outcome: WriteOutcome) => T;
    if (this.#link === undefined || node.isOnlyMember)
      return this.#writeHere(command, finishHere, options);
    // Validate before forwarding. Commands that need a timestamp are left to the leader.
    if (!node.driver.leads && !node.store.demandsOf(command).stamp) node.store.validate(command);
    const noteAndFinish = (outcome: KvWriteOutcome): T => {
      this.#lag.note(outcome.revision ?? 0);
      return finish(outcome);
    };
    const link = this.#link;
    const here = () => this.#writeHere(command, finishHere, options);
    const there = (peers: EncodingClient, rest: WriteOptions) =>
      peers.write(command, noteAndFinish, rest);
    // The write of another process comes with its route.
    if (options?.pin !== undefined) return link.forward(there, options);
    if (options?.sendsOnce) {
      this.#route ??= new OrderedRoute(node.driver);
      return this.#route.send(here, (pin) => link.forward(there, { ...options, pin }));
    }
    if (options?.keepsOrder) this.#route?.reopen();
    return this.#atLeader(link, here, there, options);
  }

  lendCommand(bytes: number): Uint8Array | undefined {
    return this.#node.driver.lendCommand(bytes);
  }

  #writeHere<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options: WriteOptions | undefined,
  ): Promise<T> {
    if (options?.keepsOrder) {
      this.#lane ??= new WriteLane(this.#node, this.#writes);
      return this.#lane.write(command, finish, options);
    }
    const attempt = (bounds: CallOptions | undefined): Promise<T> =>
      this.#node.writeWith(command, finish, bounds);
    return this.#writes.run(attempt, command.length, options);
  }

  get(key: Bytes, options: ReadOptions | undefined): Promise<Value> {
    const node = this.#node;
    const level = this.#levelOf(options);
    const stored = this.#storedKey(key);
    if (level !== "linearizable" && !hasTimeoutOrSignal(options)) {
      const answer = this.#atOnce(stored, level);
      if (answer !== undefined) return answer;
    }
    if (level === "eventual" && !node.isBeingReleased(stored)) {
      const serve = (): Value => this.#copy(node.unexpiredValue(stored));
      return traced(this.#readHere(serve, options, undefined), options);
    }
    const ranges = () => [{ from: stored, to: stored + lowestByte }];
    const here = (): Promise<Value> =>
      this.#readHere((store) => this.#copy(store.getByString(stored)), options, ranges);
    const own = typeof key === "string" || node.isOnlyMember ? key : briefCopy(key, "key");
    return traced(
      this.#read(here, (peers, rest) => peers.get(own, rest), options),
      options,
    );
  }

  /**
   * Reads without waiting. Returns `undefined` if the key has expired but is still stored, and for
   * a lease read if there is no valid leader lease.
   */
  getAtOnce(key: Bytes, level: "eventual" | "lease"): Promise<Value> | undefined {
    return this.#atOnce(this.#storedKey(key), level);
  }

  getLocal(key: Bytes): Value {
    this.#node.driver.checkServingData();
    return this.#copy(this.#node.unexpiredValue(this.#storedKey(key)));
  }

  read(keys: readonly Uint8Array[], options: ReadOptions | undefined): Promise<Values> {
    const node = this.#node;
    for (const key of keys) node.checkKey(key);
    const serve = () => node.valuesOf(keys, options).map((value) => this.#copy(value));
    const here = () => this.#readHere(serve, options, () => node.rangesToAwait(keys, options));
    return this.#read(here, (peers, rest) => peers.getMulti(keys, rest), options);
  }

  scan(prefix: Uint8Array, options: ReadOptions | undefined): Promise<ScanResult> {
    const take = (key: Uint8Array, value: Uint8Array) => ({ key, value: this.#copies.copy(value) });
    const scan = (bounds: ReadOptions | undefined) => this.#node.scanWith(prefix, take, bounds);
    const here = (): Promise<ScanResult> => this.#reads.run(scan, 0, options);
    return this.#read(here, (peers, rest) => peers.scanPrefix(prefix, rest), options);
  }

  query(query: KvQuery, options: ReadOptions | undefined): Promise<KvQueryResult> {
    if (isChannelQuery(query)) return this.#channel(query, options);
    const here = () => this.#reads.run((bounds) => this.#node.query(query, bounds), 0, options);
    return this.#read(here, (peers, rest) => peers.query(query, rest), options);
  }

  /** Only the leader serves channels. */
  #channel(query: KvQuery, options: ReadOptions | undefined): Promise<KvQueryResult> {
    const [node, link] = [this.#node, this.#link];
    const here = () => node.query(query, options);
    if (link === undefined || node.isOnlyMember) return this.#keepAlive.during(here());
    // The leader holds a forwarded call only briefly, and `close` waits for it.
    const limitMs = node.driver.options.requestTimeoutMs + 2 * REMOTE_WAIT_MS;
    const there: Forwarded<EncodingClient, ReadOptions, KvQueryResult> = (peers, rest) =>
      peers.query(query, { ...rest, timeoutMs: Math.min(rest.timeoutMs, limitMs) });
    return this.#keepAlive.during(this.#atLeader(link, here, there, options));
  }

  /** Watches the changes that this node applies, in any role, without contacting other nodes. */
  watch(selection: KeySelection, options: WatchOptions, owner: StreamOwner): Watch {
    const kept = { ...owner, keepAlive: this.#keepAlive };
    return new EmbeddedWatch(this.#watched, spanOf(selection), options, kept);
  }

  async members(options: CallOptions | undefined): Promise<readonly MemberInfo[]> {
    options?.signal?.throwIfAborted();
    const { configuration, nodeId, role, leaderId } = this.#node.status();
    return configuration.members.map(({ id, address, status, zone }) => {
      const known = id === nodeId ? role : id === leaderId ? "leader" : undefined;
      return { id, address, status, role: known, ...(zone === undefined ? {} : { zone }) };
    });
  }

  async leaderId(options: CallOptions | undefined): Promise<NodeId | undefined> {
    options?.signal?.throwIfAborted();
    return this.#node.driver.leader.current?.leaderId;
  }

  membership({ signal }: WatchMembershipOptions, closing: AbortSignal): MembershipStream {
    const source = membershipSource(this.#node.driver);
    return new Changes(source, { signal, closing, keepAlive: this.#keepAlive });
  }

  async close(): Promise<void> {
    const queues = [this.#writes, this.#reads, this.#lane];
    await Promise.all([this.#link?.close(), ...queues.map((queue) => queue?.emptied())]);
    await this.#node.settled();
  }

  /**
   * Any node that keeps up can serve a linearizable read. Only the leader can serve a lease read, or remove the
   * expired keys of a read ahead of a backlog.
   */
  #read<T>(
    here: () => Promise<T>,
    there: Forwarded<EncodingClient, ReadOptions, T>,
    options: ReadOptions | undefined,
  ): Promise<T> {
    const link = this.#link;
    const level = this.#levelOf(options);
    if (link === undefined || level === "eventual" || this.#node.isOnlyMember) return here();
    if (level === "lease" || this.#node.hasExpiryBacklog || this.#lag.isBehind)
      return this.#atLeader(link, here, there, options);
    const local = link.atLeader(here, there, options);
    if (this.#node.driver.leads) return local;
    return this.#lag.read(
      local,
      () => link.forward(there, options),
      () => link.forward(leaderRevision, undefined),
    );
  }

  /** A follower forwards at once. A closed node tries the call, to report its own error. */
  #atLeader<T>(
    link: LeaderLink<EncodingClient>,
    here: () => Promise<T>,
    there: Forwarded<EncodingClient, ReadOptions, T>,
    options: ReadOptions | undefined,
  ): Promise<T> {
    const { leads, serving } = this.#node.driver;
    if (leads || !serving || !link.hasPeers) return link.atLeader(here, there, options);
    return link.forward(there, options);
  }

  #readHere<T>(
    serve: (store: KvStateMachine) => T,
    options: ReadOptions | undefined,
    ranges: Ranges | undefined,
  ): Promise<T> {
    const read = (bounds: ReadOptions | undefined) => this.#node.readWith(serve, bounds, ranges);
    return this.#reads.run(read, 0, options);
  }

  #atOnce(stored: string, level: "eventual" | "lease"): Promise<Value> | undefined {
    const node = this.#node;
    if (node.hasExpired(stored) || node.isBeingReleased(stored)) return undefined;
    return node.driver.readAtOnce(level, () => this.#copy(node.store.getByString(stored)));
  }

  #levelOf(options: ReadOptions | undefined): Consistency {
    return options?.consistency ?? this.#node.driver.options.defaultConsistency;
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

  /** Copies a value for the user, because the store shares its bytes with the log. */
  #copy(value: Value): Value {
    return value === undefined ? undefined : this.#copies.copy(value);
  }
}

function hasTimeoutOrSignal(options: CallOptions | undefined): boolean {
  return options?.signal !== undefined || options?.timeoutMs !== undefined;
}
