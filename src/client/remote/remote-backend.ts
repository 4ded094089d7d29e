import { checkTimeout } from "../../base/check-timeout.ts";
import { EngineError } from "../../base/errors.ts";
import type { NodeId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import type { CommandResult, KvQuery, KvQueryResult } from "../../wire/codec/kv-command.ts";
import { encodeKvQuery } from "../../wire/codec/kv-query-encoder.ts";
import { decodeCommandResult } from "../../wire/codec/kv-result-decoder.ts";
import { isSocket } from "../../wire/rpc/endpoints.ts";
import { Changes, type ChangesOptions } from "../api/changes.ts";
import type {
  CallOptions,
  ClusterView,
  Consistency,
  MemberInfo,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../api/client-types.ts";
import type { KeySelection } from "../api/key-selection.ts";
import type { Backend, MembershipStream, Values } from "../api/kv/backend.ts";
import { encodingFailure } from "../api/kv/encoding-client.ts";
import type { KvWriteOutcome, WriteOptions } from "../api/kv/kv-port.ts";
import type { StreamOwner } from "../api/single-reader.ts";
import type { Watch, WatchOptions } from "../api/watch-types.ts";
import type { ResolvedConnectOptions } from "../connections/connect-options.ts";
import type { ClientTransport, WriteAnswer } from "../protocol/client-transport.ts";
import { checkConsistency } from "../protocol/wire-messages.ts";
import { discoverCluster, leaderOf } from "../routing/discovery.ts";
import { LeaderCache, type Route } from "../routing/leader-cache.ts";
import { type FollowerPorts, MemberFollower } from "../routing/member-follower.ts";
import { MemberRefresh } from "../routing/member-refresh.ts";
import { RetryingCaller } from "../routing/retrying-caller.ts";
import { RemoteMembership } from "./remote-membership.ts";
import { ClientWatches } from "./watch/client-watches.ts";

/** A client's transport, clock and randomness. The simulator replaces them all. @internal */
export interface ClientPorts {
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  /** Returns the id of the cluster that the transport is pinned to, once it is known. */
  readonly clusterId?: () => string | undefined;
  /** Overrides the limit on the client's open watches. */
  readonly watchesMax?: number;
  /** Returns a time before which the default timeouts of streams and sent calls do not count. */
  readonly pausedUntilMs?: (() => number) | undefined;
  /** Called while a stream waits for a node, so that the owner can look for a pause. */
  readonly onStalled?: (() => void) | undefined;
  /** Lets the client follow membership changes while idle. @defaultValue only while in use */
  readonly following?: FollowerPorts;
}

/** Carries calls to a cluster over the network. See `RemoteClient`. */
export class RemoteBackend implements Backend {
  readonly clock: Clock;
  readonly #options: ResolvedConnectOptions;
  readonly #ports: ClientPorts;
  readonly #cache: LeaderCache;
  readonly #memberRefresh: MemberRefresh;
  readonly #follower: MemberFollower | undefined;
  readonly #caller: RetryingCaller;
  readonly #watches: ClientWatches;
  readonly #closing = new AbortController();

  constructor(options: ResolvedConnectOptions, ports: ClientPorts) {
    this.clock = ports.clock;
    this.#options = options;
    this.#ports = ports;
    this.#cache = new LeaderCache(options.endpoints, ports.random.next());
    const { timeoutMs } = options;
    const isLocal = isSocket(options.endpoints[0] ?? "");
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
      // A client of a local socket calls no other address.
      if (isLocal) return;
      // A lazy client that makes only eventual reads stays at its endpoints. Another node may be
      // further behind.
      if (route === "leader") this.#follower?.start();
      memberRefresh.inUse(nowMs);
    };
    const onTick = (): void => onCall(ports.clock.nowMs(), "leader");
    this.#caller = new RetryingCaller({
      ...options,
      ...ports,
      cache: this.#cache,
      onCall: isLocal ? undefined : onCall,
    });
    const revisionNow = (): Promise<number> => this.#revisionNow();
    const watching = { cache: this.#cache, timeoutMs, onTick, revisionNow };
    this.#watches = new ClientWatches({ ...ports, ...watching }, ports.watchesMax);
  }

  async refresh(options: CallOptions): Promise<void> {
    const { view } = await discoverCluster(this.#cache.addresses, {
      ...this.#ports,
      timeoutMs: options.timeoutMs ?? this.#options.readyTimeoutMs,
      signal: options.signal,
    });
    this.#learn(view);
  }

  retryNow(): void {
    this.#caller.retryNow();
  }

  prepare(): void {
    if (!this.#closing.signal.aborted) this.#ports.transport.prepare?.();
  }

  expectRetry(): void {
    this.#caller.expectRetry();
  }

  endpointsFrom(source: () => readonly string[]): void {
    this.#cache.seedsFrom(source);
    this.#follower?.close();
  }

  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: WriteOptions | undefined,
  ): Promise<T> {
    const { onOrdered, keepsOrder, sendsOnce } = options ?? {};
    const request = { kind: "write", command, onOrdered, keepsOrder, sendsOnce } as const;
    return this.#caller.runWith<"write", T>(
      { kind: "write", route: "leader", request },
      options,
      (answer) => finish(outcomeOf(answer)),
    );
  }

  read(keys: readonly Uint8Array[], options: ReadOptions | undefined): Promise<Values> {
    const consistency = checkConsistency(options?.consistency);
    const request = { kind: "read", keys, consistency } as const;
    const call = { kind: "read", route: routeOf(consistency), request } as const;
    return this.#caller.runWith<"read", Values>(call, options, (values) => [...values]);
  }

  scan(prefix: Uint8Array, options: ReadOptions | undefined): Promise<ScanResult> {
    const consistency = checkConsistency(options?.consistency);
    const request = { kind: "scan", prefix, consistency } as const;
    const route = routeOf(consistency);
    return this.#caller.run<"scan">({ kind: "read", route, request }, options);
  }

  query(query: KvQuery, options: ReadOptions | undefined): Promise<KvQueryResult> {
    const consistency = checkConsistency(options?.consistency);
    const request = { kind: "query", query: encodedQuery(query), consistency } as const;
    const route = routeOf(consistency);
    return this.#caller.run<"query">({ kind: "read", route, request }, options);
  }

  watch(selection: KeySelection, options: WatchOptions, owner: StreamOwner): Watch {
    return this.#watches.watch(selection, options, owner);
  }

  async members(options: CallOptions | undefined): Promise<readonly MemberInfo[]> {
    return (await this.clusterView(options)).members;
  }

  async leaderId(options: CallOptions | undefined): Promise<NodeId | undefined> {
    return (await this.clusterView(options)).leaderId;
  }

  async clusterView(options: CallOptions | undefined): Promise<ClusterView> {
    const call = { kind: "read", route: "leader", request: { kind: "metadata" } } as const;
    const view = await this.#caller.run<"metadata">(call, options);
    this.#learn(view);
    return view;
  }

  membership(
    options: WatchMembershipOptions,
    closing: AbortSignal,
    keepAlive?: ChangesOptions["keepAlive"],
    explain?: ChangesOptions["explain"],
  ): MembershipStream {
    const timeoutMs = checkTimeout(options.timeoutMs ?? this.#options.timeoutMs);
    const source = new RemoteMembership({
      ...this.#ports,
      cache: this.#cache,
      timeoutMs,
      pausedUntilMs: options.timeoutMs === undefined ? this.#ports.pausedUntilMs : undefined,
      onChange: () => void this.#refreshQuietly(),
    });
    return new Changes(source, {
      signal: options.signal,
      closing: AbortSignal.any([closing, this.#closing.signal]),
      keepAlive,
      explain,
    }) as MembershipStream;
  }

  close(): Promise<void> {
    this.#closing.abort();
    this.#follower?.close();
    this.#watches.close();
    return this.#caller.drain().then(() => this.#ports.transport.close());
  }

  async #revisionNow(): Promise<number> {
    const request = { kind: "scan", prefix: noPrefix, consistency: "linearizable" } as const;
    const { revision } = await this.#caller.run<"scan">({ kind: "read", route: "leader", request });
    return revision;
  }

  readonly #isConnected = (address: string): boolean =>
    this.#ports.transport.isConnected?.(address) !== false;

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
  return { succeeded, revision, existed, detail: detailOf(detail), detailBytes: detail.length };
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
