import {
  type CommandResult,
  decodeCommandResult,
  encodeKvQuery,
  type KvQuery,
  type KvQueryResult,
} from "@d-engine/codec";
import { type Clock, checkTimeout, EngineError, type NodeId, type Random } from "@d-engine/core";
import { briefCopy } from "../api/argument-bytes.js";
import { Changes, type ChangesOptions } from "../api/changes.js";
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
import { systemClock } from "../api/system-clock.js";
import { traced, tracedError } from "../api/traced.js";
import type { Watch, WatchOptions } from "../api/watch-types.js";
import type { ResolvedConnectOptions } from "../connections/connect-options.js";
import type { ClientTransport, WriteAnswer } from "../protocol/client-transport.js";
import { checkConsistency } from "../protocol/wire-messages.js";
import { discoverCluster, leaderOf } from "../routing/discovery.js";
import type { Route } from "../routing/leader-cache.js";
import { LeaderCache } from "../routing/leader-cache.js";
import { type FollowerPorts, MemberFollower } from "../routing/member-follower.js";
import { MemberRefresh } from "../routing/member-refresh.js";
import { RetryingCaller } from "../routing/retrying-caller.js";
import { RemoteMembership } from "./remote-membership.js";
import { ClientWatches } from "./watch/client-watches.js";

/** A client's transport, clock and randomness. The simulator replaces them all. @internal */
export interface ClientPorts {
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  /** Overrides the limit on the client's open watches. */
  readonly watchesMax?: number;
  /** Lets the client follow membership changes while idle. @defaultValue only while in use */
  readonly following?: FollowerPorts;
}

/**
 * A client for a remote cluster. Create one with `connect`.
 *
 * Calls go to the leader and follow leader changes; eventual reads stick to one node. Attempts that
 * definitely had no effect are retried until the call's deadline. A write that was sent but got no
 * response rejects with `OUTCOME_UNKNOWN` and is never resent, unless it belongs to a session.
 */
export class RemoteClient extends EncodingClient implements EngineClient {
  protected readonly clock: Clock;
  readonly #options: ResolvedConnectOptions;
  readonly #ports: ClientPorts;
  readonly #cache: LeaderCache;
  readonly #memberRefresh: MemberRefresh;
  readonly #follower: MemberFollower | undefined;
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
    const memberRefresh = new MemberRefresh({
      isFullyConnected: () => this.#cache.isFullyConnected(this.#isConnected),
      ask: () => void this.#refreshQuietly(),
    });
    this.#memberRefresh = memberRefresh;
    this.#follower =
      ports.following &&
      new MemberFollower({
        ports: ports.following,
        random: ports.random,
        connected: () => this.#cache.addresses.filter(this.#isConnected),
        refresh: () => this.#refreshQuietly(backgroundTimeoutMs),
      });
    const onCall = (nowMs: number, route: Route): void => {
      // A lazy client that makes only eventual reads stays at its endpoints. Another node may be
      // further behind.
      if (route === "leader") this.#follower?.start();
      memberRefresh.inUse(nowMs);
    };
    const onTick = (): void => onCall(ports.clock.nowMs(), "leader");
    this.#caller = new RetryingCaller({ ...options, ...ports, cache: this.#cache, onCall });
    const revisionNow = (): Promise<number> => this.#revisionNow();
    const watching = { cache: this.#cache, timeoutMs, onTick, revisionNow };
    this.#watches = new ClientWatches({ ...ports, ...watching }, ports.watchesMax);
  }

  /**
   * Queries the endpoints and all known members until it finds a ready leader, then connects to
   * every member. Rejects with `CLUSTER_UNAVAILABLE` after `readyTimeoutMs`.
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
   * Retries all calls that are backing off. Call it when a node is known to be serving again.
   * @internal
   */
  retryNow(): void {
    this.#caller.retryNow();
  }

  /**
   * Makes failing calls wait for `retryNow`. Call this while starting the node that they need.
   * @internal
   */
  expectRetry(): void {
    this.#caller.expectRetry();
  }

  /** Simulated clients stand for separate processes, so only real ones count as alike. @internal */
  override get storeKey(): unknown {
    return this.clock === systemClock ? this.#options.endpoints.join() : this;
  }

  /** Takes the endpoints from `source` instead of the list given at construction. @internal */
  endpointsFrom(source: () => readonly string[]): this {
    this.#cache.seedsFrom(source);
    this.#follower?.close();
    return this;
  }

  async getMulti(
    keys: readonly Bytes[],
    options?: ReadOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    CLIENT_CALLS.keys({ keys });
    CLIENT_CALLS.getMulti(options);
    const consistency = checkConsistency(options?.consistency);
    // Copy the keys, because the caller may modify them while the call is in flight.
    const wanted = keys.map((key) => briefCopy(key, "key"));
    const request = { kind: "read", keys: wanted, consistency } as const;
    const call = { kind: "read", route: routeOf(consistency), request } as const;
    try {
      return [...(await this.#caller.run<"read">(call, options))];
    } catch (error) {
      throw tracedError(error, options?.signal);
    }
  }

  async scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    CLIENT_CALLS.scanPrefix(options);
    const consistency = checkConsistency(options?.consistency);
    const wanted = briefCopy(prefix, "prefix");
    return await traced(
      this.#caller.run<"scan">(
        {
          kind: "read",
          route: routeOf(consistency),
          request: { kind: "scan", prefix: wanted, consistency },
        },
        options,
      ),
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

  /** Like `watch`, for one of several clients that share this connection. @internal */
  watchFor(owner: object, selection: KeySelection, options?: WatchOptions): Watch {
    CLIENT_CALLS.watch(options);
    return this.#watches.watch(selection, options ?? {}, owner);
  }

  /** Ends the watches that `watchFor` has opened for `owner`. @internal */
  endWatchesOf(owner: object): void {
    this.#watches.closeOwnedBy(owner);
  }

  /** Returns the members, leader and configuration version, all from a single response. */
  async clusterView(options?: CallOptions): Promise<ClusterView> {
    const view = await traced(
      this.#caller.run<"metadata">(
        { kind: "read", route: "leader", request: { kind: "metadata" } },
        options,
      ),
      options,
    );
    this.#learn(view);
    return view;
  }

  watchMembership(
    options: WatchMembershipOptions = {},
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    return this.watchMembershipUntil(this.#closing.signal, options);
  }

  /** Like `watchMembership`, but the stream ends when `closing` aborts. @internal */
  watchMembershipUntil(
    closing: AbortSignal,
    options: WatchMembershipOptions = {},
    keepAlive?: ChangesOptions["keepAlive"],
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    this.#checkOpen();
    CLIENT_CALLS.watchMembership(options);
    const timeoutMs = checkTimeout(options.timeoutMs ?? this.#options.timeoutMs);
    const source = new RemoteMembership({
      ...this.#ports,
      cache: this.#cache,
      timeoutMs,
      onChange: () => void this.#refreshQuietly(),
    });
    const { signal } = options;
    return new Changes(source, {
      signal,
      closing: AbortSignal.any([closing, this.#closing.signal]),
      keepAlive,
    }) as AsyncIterableIterator<MembershipSnapshot, undefined>;
  }

  close(): Promise<void> {
    this.#closing.abort();
    this.#follower?.close();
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

  /** Refreshes the member addresses, and resolves to whether it did. Callers retry later. */
  #refreshQuietly(timeoutMs = this.#options.timeoutMs): Promise<boolean> {
    return this.clusterView({ signal: this.#closing.signal, timeoutMs }).then(
      () => true,
      () => false,
    );
  }

  #learn(view: ClusterView): void {
    const hasMoved = this.#cache.learn(view.members, leaderOf(view), this.#isConnected);
    if (hasMoved) this.#memberRefresh.learned(this.clock.nowMs());
    this.#ports.transport.retain(this.#cache.addresses);
    this.#follower?.start();
  }
}

/** A refresh in the background delays the exit of the process by at most this long. */
const backgroundTimeoutMs = 3_000;

/** A prefix that no real key has. Scanning it is a cheap way to get the revision. */
const noPrefix = new Uint8Array(16).fill(0xff);

/** Only eventual reads can go to any node. The server's default consistency may need the leader. */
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
  const { succeeded, revision, existed, detail } = answer;
  // Most write results have no `detail`.
  if (detail === undefined) return answer as KvWriteOutcome;
  return { succeeded, revision, existed, detail: detailOf(detail) };
}

/** Decodes a command's result. The command was applied even if decoding fails. */
function detailOf(detail: Uint8Array | undefined): CommandResult | undefined {
  if (detail === undefined || detail.length === 0) return undefined;
  try {
    return decodeCommandResult(detail);
  } catch (cause) {
    const message = "cannot decode the result of the command";
    throw new EngineError("INVALID_RESPONSE", message, { cause, outcome: "unknown" });
  }
}
