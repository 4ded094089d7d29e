import {
  type CommandResult,
  decodeCommandResult,
  encodeKvQuery,
  type KvQuery,
  type KvQueryResult,
} from "@d-engine/codec";
import { type Clock, checkTimeout, EngineError, type NodeId, type Random } from "@d-engine/core";
import { Changes } from "../api/changes.js";
import type {
  Bytes,
  CallOptions,
  ClusterView,
  Consistency,
  MemberInfo,
  MembershipSnapshot,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../api/client-types.js";
import type { EngineClient } from "../api/engine-client.js";
import type { KeySelection } from "../api/key-selection.js";
import { CLIENT_CALLS } from "../api/kv/client-calls.js";
import { EncodingClient, encodingFailure } from "../api/kv/encoding-client.js";
import type { KvWriteOutcome } from "../api/kv/kv-port.js";
import type { ClientSession } from "../api/sessions/client-session.js";
import { openSession } from "../api/sessions/open-session.js";
import type { SessionOptions } from "../api/sessions/session-options.js";
import { toBytes } from "../api/to-bytes.js";
import type { Watch, WatchOptions } from "../api/watch-types.js";
import type { ResolvedConnectOptions } from "../connections/connect-options.js";
import type { ClientTransport, WriteAnswer } from "../protocol/client-transport.js";
import { checkConsistency } from "../protocol/wire-messages.js";
import { discoverCluster, leaderOf } from "../routing/discovery.js";
import type { Route } from "../routing/leader-cache.js";
import { LeaderCache } from "../routing/leader-cache.js";
import { MemberRefresh } from "../routing/member-refresh.js";
import { RetryingCaller } from "../routing/retrying-caller.js";
import { RemoteMembership } from "./remote-membership.js";
import { ClientWatches } from "./watch/client-watches.js";

/**
 * What a client stands on; replaced as a whole in simulation.
 * @internal
 */
export interface ClientPorts {
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * A cluster reached over the network. Made by `connect`.
 *
 * A call goes to the leader and follows it when it moves; eventual reads stay with one node. What
 * surely had no effect is tried again until the call's deadline. A write that was sent and not
 * answered rejects with `OUTCOME_UNKNOWN` and is never sent twice, unless it is a session's.
 */
export class RemoteClient extends EncodingClient implements EngineClient {
  protected readonly clock: Clock;
  readonly #options: ResolvedConnectOptions;
  readonly #ports: ClientPorts;
  readonly #cache: LeaderCache;
  readonly #look: MemberRefresh;
  readonly #caller: RetryingCaller;
  readonly #watches: ClientWatches;
  readonly #closing = new AbortController();
  #closed: Promise<void> | undefined;

  constructor(options: ResolvedConnectOptions, ports: ClientPorts) {
    super();
    this.clock = ports.clock;
    this.#options = options;
    this.#ports = ports;
    this.#cache = new LeaderCache(options.endpoints, ports.random.next());
    const { timeoutMs } = options;
    const look = new MemberRefresh({
      isWhole: () => this.#cache.isWhole(this.#isConnected),
      ask: () => this.#refreshQuietly(),
    });
    this.#look = look;
    const onCall = (nowMs: number): void => look.inUse(nowMs);
    const onLook = (): void => look.inUse(ports.clock.nowMs());
    this.#caller = new RetryingCaller({ ...options, ...ports, cache: this.#cache, onCall });
    const revisionNow = (): Promise<number> => this.#revisionNow();
    const watching = { cache: this.#cache, timeoutMs, onLook, revisionNow };
    this.#watches = new ClientWatches({ ...ports, ...watching });
  }

  /**
   * Asks the endpoints and all known members again until one names a leader that can serve, and
   * connects to every member. Rejects with `CLUSTER_UNAVAILABLE` after `readyTimeoutMs`.
   */
  async refresh(options: CallOptions = {}): Promise<void> {
    this.#checkOpen();
    const { view } = await discoverCluster(this.#cache.addresses, {
      ...this.#ports,
      timeoutMs: options.timeoutMs ?? this.#options.readyTimeoutMs,
      signal: options.signal,
    });
    this.#learn(view);
  }

  /**
   * Ends the pauses of calls that found no node, for whoever knows that one serves again.
   * @internal
   */
  retryNow(): void {
    this.#caller.retryNow();
  }

  /**
   * Has such calls wait for `retryNow`, for whoever is starting the node that they need.
   * @internal
   */
  expectRetry(): void {
    this.#caller.expectRetry();
  }

  /**
   * Has whoever knows the members say where they are, in place of the endpoints that were given.
   * @internal
   */
  endpointsFrom(source: () => readonly string[]): this {
    this.#cache.seedsFrom(source);
    return this;
  }

  async getMulti(
    keys: readonly Bytes[],
    options?: ReadOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    CLIENT_CALLS.keys({ keys });
    CLIENT_CALLS.getMulti(options);
    const consistency = checkConsistency(options?.consistency);
    // Copied, as the caller may change its arrays while the answer is under way.
    const wanted = keys.map((key) => this.slab.copy(toBytes(key, "key")));
    const values = await this.#caller.run<"read">(
      {
        kind: "read",
        route: routeOf(consistency),
        request: { kind: "read", keys: wanted, consistency },
      },
      options,
    );
    return [...values];
  }

  async scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    CLIENT_CALLS.scanPrefix(options);
    const consistency = checkConsistency(options?.consistency);
    const wanted = this.slab.copy(toBytes(prefix, "prefix"));
    return await this.#caller.run<"scan">(
      {
        kind: "read",
        route: routeOf(consistency),
        request: { kind: "scan", prefix: wanted, consistency },
      },
      options,
    );
  }

  async listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    CLIENT_CALLS.listMembers(options);
    const { members } = await this.clusterView(options);
    return members;
  }

  async getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    CLIENT_CALLS.getLeaderId(options);
    const { leaderId } = await this.clusterView(options);
    return leaderId;
  }

  /** @internal */
  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: CallOptions,
  ): Promise<T> {
    return this.#caller.runWith<"write", T>(
      { kind: "write", route: "leader", request: { kind: "write", command } },
      options,
      (answer) => finish(outcomeOf(answer)),
    );
  }

  /** @internal */
  async query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    const consistency = checkConsistency(options?.consistency);
    const encoded = encodedQuery(query);
    return await this.#caller.run<"query">(
      {
        kind: "read",
        route: routeOf(consistency),
        request: { kind: "query", query: encoded, consistency },
      },
      options,
    );
  }

  openSession(options?: SessionOptions): Promise<ClientSession> {
    return openSession({ client: this, clock: this.clock, sessions: this.sessions }, options);
  }

  watch(selection: KeySelection, options?: WatchOptions): Watch {
    CLIENT_CALLS.watch(options);
    return this.#watches.watch(selection, options ?? {});
  }

  /** Members, leader and configuration version, all from one answer of one node. */
  async clusterView(options?: CallOptions): Promise<ClusterView> {
    const view = await this.#caller.run<"metadata">(
      { kind: "read", route: "leader", request: { kind: "metadata" } },
      options,
    );
    this.#learn(view);
    return view;
  }

  watchMembership(
    options: WatchMembershipOptions = {},
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    this.#checkOpen();
    CLIENT_CALLS.watchMembership(options);
    const timeoutMs = checkTimeout(options.timeoutMs ?? this.#options.timeoutMs);
    const source = new RemoteMembership({
      ...this.#ports,
      cache: this.#cache,
      timeoutMs,
      onChange: () => this.#refreshQuietly(),
    });
    const { signal } = options;
    return new Changes(source, { signal, closing: this.#closing.signal }) as AsyncIterableIterator<
      MembershipSnapshot,
      undefined
    >;
  }

  close(): Promise<void> {
    this.#closing.abort();
    this.#watches.close();
    this.endLeases();
    this.#closed ??= this.#caller.drain().then(() => this.#ports.transport.close());
    return this.#closed;
  }

  async #revisionNow(): Promise<number> {
    const request = { kind: "scan", prefix: noPrefix, consistency: "linearizable" } as const;
    const { revision } = await this.#caller.run<"scan">({ kind: "read", route: "leader", request });
    return revision;
  }

  readonly #isConnected = (address: string): boolean =>
    this.#ports.transport.isConnected?.(address) !== false;

  #checkOpen(): void {
    if (this.#closed !== undefined) throw new EngineError("CLOSED", "the client is closed");
  }

  /** Learns where the members are; without an answer the next change, or call, is as good. */
  #refreshQuietly(): void {
    this.clusterView({ signal: this.#closing.signal }).catch(() => undefined);
  }

  #learn(view: ClusterView): void {
    const hasMoved = this.#cache.learn(view.members, leaderOf(view), this.#isConnected);
    if (hasMoved) this.#look.learned(this.clock.nowMs());
    this.#ports.transport.retain(this.#cache.addresses);
  }
}

/** No key that people make begins so: a scan of it costs nothing, and has the revision. */
const noPrefix = new Uint8Array(16).fill(0xff);

/** Only eventual reads may be answered by any node; the server's default may not be one. */
function routeOf(consistency: Consistency | undefined): Route {
  return consistency === "eventual" ? "any" : "leader";
}

function encodedQuery(query: KvQuery): Uint8Array {
  try {
    return encodeKvQuery(query);
  } catch (error) {
    throw encodingFailure(error);
  }
}

function outcomeOf(answer: WriteAnswer): KvWriteOutcome {
  const { detail, ...outcome } = answer;
  // Of nearly all writes there is no more to say.
  if (detail === undefined) return answer as KvWriteOutcome;
  return { ...outcome, detail: detailOf(detail) };
}

/** What a command did; it happened, even when what came back of it cannot be read. */
function detailOf(detail: Uint8Array | undefined): CommandResult | undefined {
  if (detail === undefined || detail.length === 0) return undefined;
  try {
    return decodeCommandResult(detail);
  } catch (cause) {
    const message = "the result of a command cannot be read";
    throw new EngineError("INVALID_RESPONSE", message, { cause, outcome: "unknown" });
  }
}
